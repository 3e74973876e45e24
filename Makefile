# `make demo` and `make test` need make and Python 3.15, nothing else. Each target first brings its
# environment up to requirements.lock and pyproject.toml; where it is, the network is not asked.
BIN := .venv/bin
# Each run prints its slowest tests, and leaves the duration of every test in build/TARGET.xml.
DURATIONS = --durations=15 --junitxml=build/$@$(1).xml
# nbval brings a parser of addresses that takes 2 s to load in each process.
PYTEST = $(BIN)/python -m pytest -p no:nbval $(call DURATIONS) --dist worksteal -n
CORES := $(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
# One more than cores, because tests often wait for a process or a server.
PROCESSES := $(shell expr $(CORES) + 1)
# The cells of a notebook are tests that need each other, so a notebook stays in one process.
# One cell may run a whole study, beside two other notebooks, so it has longer than a test before it counts as hung.
NOTEBOOKS = $(BIN)/python -m pytest $(call DURATIONS,-notebooks) -p tests.notebooks.nbval_kernels --nbval --nbval-current-env --timeout 300 -n $(PROCESSES) --dist loadfile notebooks extensions/judge/notebooks
# $(call tests-with,PATTERN): the test files in which a line matches. To load all the others takes ten seconds.
tests-with = $$(grep -rlE --include='test_*.py' '$(1)' tests extensions/judge/tests | sort)
# Node.js is a wheel in the lock. The front end's tools are in extensions/package.json.
NODE := PATH="$(CURDIR)/$(BIN):$$PATH" node
# The tests start hundreds of processes. Where Python must not keep what it has compiled, each compiles all of it again.
export PYTHONDONTWRITEBYTECODE :=
# See .ci/quick-start.pth. And idle threads of OpenMP and OpenBLAS sleep, or they would spin on another test's core.
test test-always test-drawn test-changed test-all: export QUICK_PYTHON_START := 1
test test-always test-drawn test-changed test-all test-deep local-llm: export OMP_WAIT_POLICY := PASSIVE
test test-always test-drawn test-changed test-all test-deep: export OPENBLAS_THREAD_TIMEOUT := 4

.PHONY: help install demo test lint test-all test-always test-drawn test-changed test-deep test-training test-model-clients test-frameworks \
	test-stalled local-llm local-models docs format notebooks bench soak screenshots lock clean node-modules bundles extension-check \
	always-tier all-tiers deep-examples deep-slow deep-newest

# A target is listed first if its comment starts with three #, and among the others with two.
help:
	@awk -F ':.* ### ' '/^[a-z-]+:.* ### / { printf "make %-9s %s\n", $$1, $$2 }' Makefile
	@printf '\nLess often:\n'
	@awk -F ':.* ## ' '/^[a-z-]+:.* ## / { printf "  %-19s %s\n", $$1, $$2 }' Makefile

demo: ### a team investigates an incident, then answers, a review and a decision; also ARGS=desk or research
	@sh .ci/bootstrap .venv-demo
	@.venv-demo/bin/hexdag-lab demo $(ARGS)

test: install ### the quick tests; they need only Python
	$(PYTEST) $(PROCESSES) --tier quick $(ARGS)

lint: node-modules ### style, types, the imports between the parts, and that the bundles are up to date
	$(BIN)/ruff check
	$(BIN)/ruff format --check
	$(BIN)/mypy
	$(BIN)/python .ci/lint-imports --no-logo
	$(NODE) extensions/tools/bundles.ts --check
	$(NODE) extensions/tools/lint.ts

SHARD ?= 1/1
test-all: all-tiers $(if $(filter 1/%,$(SHARD)),lint notebooks extension-check docs) ### every test, lint, the tutorials and the builds; SHARD=2/4 runs the second of four parts

install: ## .venv with the locked packages, the workbench and the judge
	@sh .ci/bootstrap

node-modules: install
	@sh .ci/node-modules

# $(call alone-then-others,OPTIONS,OPTIONS): the tests marked alone in one process, and then the others, also after a
# failure. pytest ends with 5 if it has selected nothing, as a shard may of those few.
define alone-then-others
@sh .ci/packages
$(BIN)/python -m pytest $(call DURATIONS,-alone) -m alone $(1) $(call tests-with,mark\.alone); alone=$$?; \
	$(PYTEST) $(PROCESSES) -m "not alone and not local_llm" $(2) && { [ $$alone = 0 ] || [ $$alone = 5 ]; }
endef

# CI runs the next three targets after `make test`. tests/selection says which tests each has.
test-always: always-tier notebooks ## the other tests that are not slow, the releases' stores, the simulation and the tutorials

always-tier: node-modules
	@sh .ci/packages
	$(PYTEST) $(PROCESSES) --tier always --changed-since="$(BASE)" $(ARGS)

drawn = --tier drawn --changed-since="$(BASE)" $(ARGS)
test-drawn: node-modules ## a tenth of the slow tests, by lot; BASE=COMMIT draws it
	$(call alone-then-others,$(drawn),$(drawn))

# $(call within,SECONDS): so many seconds of each of the MINUTES.
within = --tier by-diff --changed-since="$(BASE)" --time-limit $$(($(or $(MINUTES),10) * $(1))) \
	$(if $(ONLY_CHANGED),--only-changed) $(ARGS)
# Work stealing would start each process in another part of the list, whatever the priorities.
test-changed: node-modules ## the other slow tests by the diff, for MINUTES=10; BASE=COMMIT says since when
	@rm -f build/left-out.txt
	$(call alone-then-others,$(call within,3),$(call within,57) --dist load --maxschedchunk 5)

all-tiers: node-modules
	$(call alone-then-others,--shard $(SHARD) $(ARGS),--shard $(SHARD) $(ARGS))

# The files whose tests look further in a deep run, and its stages. Each stage is a target, so one can be repeated.
DEEP_FILES = $(call tests-with,^from (tests\.depth|\.+depth|hypothesis) import)
DEEP_STAGES := deep-examples deep-slow notebooks local-llm test-training test-model-clients test-frameworks deep-newest
test-deep deep-examples deep-slow: export HEXDAG_DEPTH := deep
test-deep: install ## before a release: all seeds and sizes, the newest libraries
	@failed=; for stage in $(DEEP_STAGES); do $(MAKE) --no-print-directory $$stage || failed="$$failed $$stage"; done; \
	[ -z "$$failed" ] || { echo "these stages have failed:$$failed" >&2; exit 1; }

deep-examples: node-modules
	@sh .ci/packages && sh .ci/ipykernel-6 && sh .ci/jupyter-ai && sh .ci/s3
	$(PYTEST) logical -m "not local_llm" --timeout 3000 $(DEEP_FILES)

deep-slow: node-modules
	@sh .ci/packages
	$(PYTEST) logical -m "slow and not alone and not local_llm" --timeout 3000 \
		tests/conformance tests/runtime tests/lab tests/browser tests/cli tests/demo extensions/judge/tests \
		$$(printf -- '--ignore=%s ' $(DEEP_FILES))

# Not with HEXDAG_DEPTH, which `make test-deep` exports: the point is the libraries, and not more seeds.
deep-newest: node-modules
	@sh .ci/packages && sh .ci/newest
	HEXDAG_DEPTH= .venv-newest/bin/python -m pytest $(call DURATIONS) -p no:cacheprovider --dist worksteal -n logical \
		-m "(not slow or browser or kernel) and not alone" $(ARGS)
	HEXDAG_DEPTH= .venv-newest/bin/python -m pytest $(call DURATIONS,-alone) -p no:cacheprovider \
		-m "alone and (browser or kernel)" $(call tests-with,mark\.alone)

test-training: install ## torch, Keras and other large libraries in the sandbox
	@sh .ci/training
	.venv-training/bin/python -m pytest --timeout 600 tests/worker/sandbox/test_training.py extensions/judge/tests/plain_files/test_copy_kinds.py \
		extensions/judge/tests/plain_files/test_warm_parent.py extensions/judge/tests/plain_files/test_networks.py

test-model-clients: install ## the newest libraries that call models
	@sh .ci/model-clients
	.venv-model-clients/bin/python -m pytest --timeout 600 $(addprefix tests/model_calls/test_,libraries.py bad_responses.py prices.py) \
		tests/worker/test_model_settings.py

test-frameworks: install ## tools under the newest agent frameworks
	@sh .ci/frameworks
	.venv-frameworks/bin/python -m pytest --timeout 600 tests/tools/test_frameworks.py tests/worker/test_global_agents.py \
		tests/tools/test_tool_objects.py tests/worker/test_model_settings.py tests/queues/groups/test_listening_agents.py \
		tests/tools/test_framework_speakers.py tests/queues/test_colleagues_edits.py tests/tools/test_mcp_errors.py \
		tests/tools/test_note_recipes.py
	.venv-frameworks/bin/python -m pytest --timeout 600 tests/tools/test_teams.py
	.venv-teams/bin/python -m pytest --timeout 600 tests/tools/test_teams.py
	for group in frameworks more-frameworks teams crewai; do \
		.venv-$$group/bin/python -m pytest --timeout 600 tests/tools/test_framework_diffs.py || exit; done
	.venv-more-frameworks/bin/python -m pytest --timeout 600 tests/model_calls/test_bedrock.py \
		tests/model_calls/test_uncounted.py tests/tools/test_unlisted.py tests/worker/test_unlisted_frameworks.py \
		tests/tools/test_framework_speakers.py tests/queues/test_tried_sessions.py
	.venv-frameworks/bin/python -m pytest --timeout 600 tests/worker/test_private_names.py -k 'agents or langgraph'
	@# This environment has the oldest psutil and rich that we allow.
	.venv-teams/bin/python -m pytest --timeout 600 tests/views/test_terminal.py tests/cli/test_users_text.py \
		tests/test_systems.py tests/runtime/pools/test_head_start.py tests/tools/test_framework_speakers.py
	@# CrewAI brings the oldest json5 that we allow.
	.venv-crewai/bin/python -m pytest --timeout 600 tests/tools/test_frameworks.py tests/test_json_text.py \
		tests/agents/assistants/test_hosts.py tests/tools/test_framework_speakers.py
	.venv-crewai/bin/python -m pytest --timeout 600 tests/worker/test_global_agents.py -k crewai

soak: install ## people and agents at work while things break: MINUTES=60 STORE=etcd
	$(BIN)/python -m tests.soak $(or $(MINUTES),10) --store $(or $(STORE),sqlite) $(ARGS)

test-stalled: install ## the tests while event loops stall; SEED=… repeats a run
	$(BIN)/python tests/stalls.py "$(SEED)" $(PYTEST) logical -m "not slow" $(ARGS)

local-llm: local-models ## agents and the manual's queue with real models; ARGS="-k desk_laws" runs only the queue
	$(BIN)/python -m pytest $(call DURATIONS) -m local_llm $(call tests-with,mark\.local_llm) $(ARGS)

local-models: install ## only download those two small models (3.7 GB), and write them into .venv
	@sh .ci/local-llm

bundles: node-modules ## rebuild the committed front end, after changing its sources or messages
	$(NODE) extensions/tools/bundles.ts
	$(NODE) extensions/tools/extension.ts

extension-check: node-modules
	$(NODE) extensions/tools/extension.ts --check

docs: install ## the manual as a site, in build/docs
	$(BIN)/python -m sphinx -q -W --keep-going -j auto -d build/doctrees -c docs/scripts . build/docs
	@echo "the documentation: build/docs/index.html"

format: node-modules ## what lint can put right by itself
	$(BIN)/ruff check --fix
	$(BIN)/ruff format
	$(NODE) extensions/tools/lint.ts --fix

notebooks: install ## only the notebooks, whose cells are tests
	$(NOTEBOOKS)

bench: install ## the published figures
	@sh .ci/bench
	$(BIN)/python -m tests.benchmarks

screenshots: install ## the pictures in README and the manual
	$(BIN)/python -m docs.scripts.make_screenshots

lock: ## remake requirements.lock from pyproject.toml (newer releases: make lock ARGS=--upgrade)
	@sh .ci/lock $(ARGS)

clean: ## remove the environments and what the tools left
	rm -rf .venv .venv-* .mypy_cache .pytest_cache .ruff_cache .import_linter_cache .hypothesis build dist \
		extensions/node_modules extensions/jupyterlab/build
