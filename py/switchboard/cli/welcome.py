"""What `switchboard up` prints: configuration and commands that work as they are."""

import hmac
import json
import shlex
from pathlib import Path
from urllib.parse import urlsplit

from pydantic import BaseModel

from switchboard.config import Settings
from switchboard.paths import DOCS

EXAMPLE_BODY = '{"action":"opened","issue":{"number":1,"title":"Say hello"},"repository":{"full_name":"acme/app"}}'


class ConnectionDetails(BaseModel):
    board_url: str
    mcp_url: str
    credential: str | None
    webhook_url: str
    signing_secret: str | None
    database_url: str
    folder: Path
    programs: Path


def format_welcome(details: ConnectionDetails, data_dir: Path) -> str:
    psql = details.programs / "psql"
    database = urlsplit(details.database_url)
    return f"""
Switchboard is running.

1. {format_agent_step(details)}

2. {format_webhook_step(details)}

3. Tell the agent: "Work through the Switchboard queue."

4. Open the board. This link works once, within an hour; `switchboard human login me` prints another.

   {details.board_url}

5. Open psql, and try: select title, state from switchboard.todos;

   PGPASSWORD={database.password} {shlex.quote(str(psql))} \\
     -h 127.0.0.1 -p {database.port} -U postgres -v SHOW_CONTEXT=never switchboard

   For a program: export DATABASE_URL={shlex.quote(details.database_url)}

{format_data_dir_hint(data_dir)}The manual is in {DOCS}.
The data is in {details.folder}. Press Ctrl-C to stop.
"""


def format_data_dir_hint(data_dir: Path) -> str:
    if data_dir == Settings.model_fields["data_dir"].default:
        return ""
    variable = f"SWITCHBOARD_DATA_DIR={shlex.quote(str(data_dir.absolute()))}"
    return f"Other commands need the same data folder: export {variable}\n"


def format_agent_step(details: ConnectionDetails) -> str:
    if details.credential is None:
        return f"The first credential for {details.mcp_url} is no longer valid. To get another, see {DOCS}/agents.md."
    authorization = f"Bearer {details.credential}"
    server = {"type": "http", "url": details.mcp_url, "headers": {"Authorization": authorization}}
    return f"""Connect an agent. Add this to the configuration of your MCP client:

   {json.dumps({"mcpServers": {"switchboard": server}})}

   Or, for Claude Code, run this in the folder where it will work:

   claude mcp add --transport http switchboard {details.mcp_url} \\
     --header 'Authorization: {authorization}'"""


def format_webhook_step(details: ConnectionDetails) -> str:
    if details.signing_secret is None:
        return f"The first webhook is no longer available. To create another, see {DOCS}/webhooks.md."
    signature = hmac.digest(details.signing_secret.encode(), EXAMPLE_BODY.encode(), "sha256").hex()
    return f"""Send a signed GitHub delivery from another terminal:

   curl {details.webhook_url} \\
     -H 'Content-Type: application/json' -H 'X-GitHub-Event: issues' \\
     -H 'X-Hub-Signature-256: sha256={signature}' \\
     -d '{EXAMPLE_BODY}'

   The signing secret is {details.signing_secret}"""
