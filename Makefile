# Needs Python 3.11 or later. Paths are relative, so the folder's name may contain spaces.

PYTHON ?= python3
PY := .venv/bin/python
RUN := .venv/.run
DEV := .venv/.dev
PEERS := .venv/peers/.unpacked
PYTEST := $(PY) -m pytest --quiet --numprocesses 2
INSTALL := $(PY) -m pip install -qq --disable-pip-version-check --constraint constraints.txt --editable

.DEFAULT_GOAL := help
.PHONY: help up demo docs lint check test stress bench bench-board bench-cluster dist constraints clean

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

check: lint ## Lint, and run the fast tests on PostgreSQL 15
	$(PYTEST) -m 'not slow and not stress'

test: lint ## Lint, run all tests on PostgreSQL 15, and the database tests on 18
	@command -v npm >/dev/null || { echo "The tests need Node.js. On Debian: apt-get install nodejs npm" >&2; exit 1; }
	$(PYTEST)
	$(PYTEST) --postgres 18 --ignore py/tests/shell

stress: $(DEV) ## Run the long tests: faults under load, real agents, Docker; to shorten them, add ARGS=--minutes=1
	$(PY) -m pytest -m stress -raP $(ARGS)

bench: $(RUN) $(PEERS) ## Compare the speed with pgmq and Procrastinate; for options, add ARGS=--help
	@PYTHONPATH=py/tests exec $(PY) -m bench $(ARGS)

bench-board: $(RUN) ## Measure the board with 5 million todos and 100 open tabs; for options, add ARGS=--help
	@PYTHONPATH=py/tests exec $(PY) -m bench.board $(ARGS)

dist: $(DEV) ## Build the source archive in dist/, and the wheel from it
	rm -rf dist
	$(PY) -m hatchling build --target sdist
	$(PY) -m pip wheel --quiet --no-deps --no-build-isolation --no-cache-dir --wheel-dir dist dist/*.tar.gz

constraints: ## Renew constraints.txt with the newest versions that pyproject.toml allows
	$(PYTHON) -m venv --clear .venv/newest
	.venv/newest/bin/python -m pip install -qq --editable '.[dev]'
	echo '# The versions that make and the image install. To renew them: make constraints test' > constraints.txt
	.venv/newest/bin/python -m pip freeze --exclude-editable >> constraints.txt
	rm -rf .venv/newest

bench-cluster: $(RUN) ## Measure what a call through the proxy of a cluster costs
	@PYTHONPATH=py/tests exec $(PY) -m bench.cluster $(ARGS)

clean: ## Stop the test servers, and remove installed packages and caches; keep the data
	$(PYTHON) py/tests/servers.py
	rm -rf .venv .mypy_cache .pytest_cache .ruff_cache dist py/tests/shell/*/node_modules

$(RUN): pyproject.toml constraints.txt
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || \
	  { echo "Python 3.11 or later is required. To choose one: make PYTHON=python3.12 up" >&2; exit 1; }
	@echo "Installing Switchboard into .venv"
	@test -x .venv/bin/pip || $(PYTHON) -m venv .venv
	@$(INSTALL) .
	@touch $@

$(DEV): $(RUN)
	@echo "Installing the development tools into .venv"
	@$(INSTALL) '.[dev]'
	@touch $@

$(PEERS): bench/requirements.txt | $(RUN)
	@$(PY) -m pip install -qq --disable-pip-version-check --no-deps --upgrade --target $(@D) --requirement $<
	@touch $@
