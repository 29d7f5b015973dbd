"""Makes each agent use the scripted model, without telemetry or updates. Each function returns its environment."""

import json

from shell.examples import append


def claude_code(home, model_url):
    return {
        "ANTHROPIC_BASE_URL": model_url,
        "ANTHROPIC_AUTH_TOKEN": "dummy",
        "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC": "1",
    }


def codex(home, model_url):
    settings = f"""
        model = "scripted"
        model_provider = "scripted"
        model_providers.scripted = {{ name = "scripted", base_url = "{model_url}/v1" }}
        check_for_update_on_startup = false
        analytics.enabled = false
        features.plugins = false
    """
    append(home / ".codex/config.toml", settings)
    return {}


def gemini_cli(home, model_url):
    settings = {
        "general": {"enableAutoUpdate": False},
        "privacy": {"usageStatisticsEnabled": False},
        "security": {"auth": {"selectedType": "gemini-api-key"}},
    }
    append(home / ".gemini/settings.json", json.dumps(settings))
    return {"GOOGLE_GEMINI_BASE_URL": model_url, "GEMINI_API_KEY": "dummy", "GEMINI_MODEL": "scripted"}


def opencode(home, model_url):
    provider = {"options": {"baseURL": f"{model_url}/v1", "apiKey": "dummy"}, "models": {"scripted": {}}}
    settings = {"model": "anthropic/scripted", "provider": {"anthropic": provider}, "autoupdate": False}
    return {
        "OPENCODE_CONFIG_CONTENT": json.dumps(settings),
        "OPENCODE_DISABLE_MODELS_FETCH": "1",
        "OPENCODE_DISABLE_DEFAULT_PLUGINS": "1",
        "npm_config_offline": "true",
    }


AGENTS = {"Claude Code": claude_code, "Codex": codex, "Gemini CLI": gemini_cli, "opencode": opencode}
