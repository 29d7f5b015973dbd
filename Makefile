# Needs Python 3.11 or later. Paths are relative, so the folder's name may contain spaces.

PYTHON ?= python3
PY := .venv/bin/python
RUN := .venv/.run
DEV := .venv/.dev
PEERS := .venv/peers/.unpacked
PYTEST := $(PY) -m pytest --quiet --numprocesses 2 --dist worksteal
UV := $(if $(shell command -v uv),uv,.venv/bin/uv)
INSTALL := $(UV) pip install --quiet --python $(PY) --constraint requirements.lock

export UV_PYTHON_DOWNLOADS := never
export UV_SYSTEM_CERTS ?= true
# uv does not compile the packages. Python does that at their first import, and must be able to keep the result.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.PHONY: help up demo docs lint check test stress tools bench bench-board bench-cluster dist lock clean uv

help: ## Show this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile

up: $(RUN) ## Start PostgreSQL and the server, and print how to connect
	@exec $(PY) -m switchboard up

demo: $(RUN) ## Send a signed webhook and let an agent complete it, in a temporary database
	@exec $(PY) examples/demo.py

docs: $(RUN) ## Generate the pages in docs/reference
	PYTHONPATH=py/tests $(PY) docs/reference/generate.py

lint: $(DEV) ## Check style and types
	$(PY) -m ruff check
	$(PY) -m ruff format --check
	$(PY) -m mypy
	.venv/bin/lint-imports --no-logo

check: lint tools ## Like test, but only the fast tests
	$(PYTEST) -m 'not slow and not stress' $(ARGS)

test: lint tools ## Lint, install what the tests need, and run them; the database tests also on PostgreSQL 18
	$(PYTEST) --also-newest $(ARGS)

stress: tools ## Run the long tests: faults under load, real agents, Docker; to shorten them, add ARGS=--minutes=1
	$(PY) -m pytest -m stress -rfEP $(ARGS)

tools: $(DEV)
	@$(PY) -u py/tests/tools.py

bench: $(RUN) $(PEERS) ## Compare the speed with pgmq and Procrastinate; for options, add ARGS=--help
	@PYTHONPATH=py/tests exec $(PY) -m bench $(ARGS)

bench-board: $(RUN) ## Measure the board with 5 million todos and 100 open tabs; for options, add ARGS=--help
	@PYTHONPATH=py/tests exec $(PY) -m bench.board $(ARGS)

dist: $(DEV) ## Build the source archive in dist/, and the wheel from it
	rm -rf dist
	$(UV) build --python $(PY) --no-build-isolation

lock: uv ## Update requirements.lock after a change to pyproject.toml; for the newest versions, add ARGS=--upgrade
	$(UV) pip compile pyproject.toml --quiet --all-extras --universal --python-version 3.11 --no-annotate \
	  --custom-compile-command 'make lock' --output-file requirements.lock $(ARGS)

bench-cluster: $(RUN) ## Measure what a call through the proxy of a cluster costs
	@PYTHONPATH=py/tests exec $(PY) -m bench.cluster $(ARGS)

clean: ## Stop the test servers, and remove installed packages and caches; keep the data
	$(PYTHON) py/tests/servers.py
	rm -rf .venv .mypy_cache .pytest_cache .ruff_cache dist py/tests/shell/*/node_modules

# Creates .venv, and installs uv into it unless the machine has it. For that, it unpacks the pip that comes with
# Python, which is several seconds faster than installing it.
FIND_PIP := import ensurepip, glob, sysconfig; \
  folders = sysconfig.get_config_var("WHEEL_PKG_DIR"), ensurepip.__path__[0] + "/_bundled"; \
  print(next(wheel for folder in folders if folder for wheel in glob.glob(glob.escape(folder) + "/pip-*.whl")))
uv:
	@test -x $(PY) || $(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || \
	  { echo "Python 3.11 or later is required. To choose one: make PYTHON=python3.12 up" >&2; exit 1; }
	@test -x $(PY) || $(PYTHON) -m venv --without-pip .venv
	@command -v $(UV) >/dev/null || { \
	  echo "Installing uv into .venv"; \
	  wheel=$$($(PY) -c '$(FIND_PIP)' 2>/dev/null) || \
	    { echo "This Python cannot install packages. On Debian or Ubuntu: apt-get install python3-venv" >&2; exit 1; }; \
	  $(PY) -m zipfile --extract "$$wheel" .venv/pip && \
	  PYTHONPATH=.venv/pip $(PY) -m pip install -qq --disable-pip-version-check --no-deps \
	    --constraint requirements.lock uv; }

$(RUN): pyproject.toml requirements.lock | uv
	@echo "Installing Switchboard into .venv"
	@$(INSTALL) --editable .
	@touch $@

$(DEV): $(RUN)
	@echo "Installing the development tools into .venv"
	@$(INSTALL) --editable '.[dev]'
	@touch $@

$(PEERS): bench/requirements.txt | $(RUN)
	@$(INSTALL) --no-deps --target $(@D) --requirement $<
	@touch $@
