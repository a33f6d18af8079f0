# GNU make 3.81 (macOS) is enough. Everything runs from this folder with .venv's own Python.
#   make run ARGS="--seed 7"      options for the command behind a target
#   WHEELS=dir make test          install without network, from a folder of wheels
#   PYTHON=python3.15 make run    use this interpreter instead of the best one found

PY := .venv/bin/python
INSTALL := sh requirements/install.sh
UV ?= uv
ARGS ?=
SEEDS ?= 10
# Tests of one file share a process, and so their cached runs. WORKERS= runs the tests serially.
WORKERS ?= -n auto --dist loadfile

# Use the checkout's packages, with asserts enabled, whatever the caller's environment sets.
unexport PYTHONPATH
unexport PYTHONHOME
unexport PYTHONSAFEPATH
unexport PYTHONOPTIMIZE
# Without cached bytecode, each process that a test or a sweep starts compiles the packages again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: help run stress live report test test-slow test-times coverage docs lint check floors wheel windows bench explore etcd pysyncobj mutants counterexamples scenarios fuzz acceptance golden-update pictures lock clean

help:
	@echo 'Every day:'
	@echo '  make run             simulate "programme", in which a state sells five tokens'
	@echo '  make test            the test suite, without the slow tests'
	@echo '  make test-slow       only the slow tests'
	@echo '  make lint            check formatting, lint rules, types and import layers'
	@echo '  make check           make lint, then all tests, including the slow ones'
	@echo '  make golden-update   regenerate transcripts and the tables in the docs (then review the diff)'
	@echo ''
	@echo 'Try the simulator:'
	@echo '  make stress          the stress test of a week of business; prints the path of its page'
	@echo '  make live            the same scenario as make run, on the live dashboard'
	@echo '  make report          the last run (or ARGS=RUN) as one HTML file with pictures'
	@echo '  make explore         a thousand seeds each of explore-base and explore-money, all checks on'
	@echo '  make etcd            build the adapter for etcd raft (needs Go and its sources) and explore it'
	@echo '  make pysyncobj       install PySyncObj (release: PYSYNCOBJ=0.3.11) into build/ and explore it'
	@echo ''
	@echo 'Measure, and search for bugs:'
	@echo '  make test-times      list the time of each test function (all, or ARGS=tests/unit/pbft)'
	@echo '  make coverage        branch coverage of all tests (or of ARGS=tests/unit/pbft), also as HTML'
	@echo '  make bench           measure the CPU time of a decision, a run and a transaction'
	@echo '  make scenarios       every shipped scenario under 10 seeds (SEEDS=50), as a table; resumable'
	@echo '  make mutants         check that exploring finds the mutants (deliberate bugs)'
	@echo '  make fuzz            ten minutes of coverage-guided fuzzing (installs atheris)'
	@echo '  make acceptance      the full figures of one area (AREA=pbft; ARGS=--help lists all); resumable'
	@echo ''
	@echo 'Test the installation:'
	@echo '  make floors          run a scenario with the oldest dependencies that setup.cfg allows'
	@echo '  make wheel           install a built wheel and try its commands in an empty folder'
	@echo '  make windows         test the simulator with a Python for Windows, under Wine'
	@echo ''
	@echo 'Generate and remove files:'
	@echo '  make docs            the manual as a site with search and an API reference, in build/docs/'
	@echo '  make pictures        regenerate the pictures in the docs, with a real browser and terminal'
	@echo '  make counterexamples replace the saved scenarios that no longer expose their mutants'
	@echo '  make lock            regenerate requirements/*.lock (needs uv)'
	@echo '  make clean           remove .venv, caches, the built manual and coverage reports (runs/ stays)'
	@echo ''
	@echo 'Anything else: .venv/bin/python -m chainsim --help'

run:
	@$(INSTALL) run
	@$(PY) -m chainsim run programme $(ARGS)

stress:
	@$(INSTALL) run
	@$(PY) -m chainsim stress sovereign-week $(ARGS)

live:
	@$(INSTALL) run
	@$(PY) -m chainsim run programme --live $(ARGS)

report:
	@$(INSTALL) report
	@$(PY) -m chainsim report $(or $(ARGS),@last)

test:
	@$(INSTALL) quick
	@$(PY) -m pytest $(WORKERS) -m "not slow" $(ARGS)

test-slow:
	@$(INSTALL) test
	@$(PY) -m pytest $(WORKERS) -m slow $(ARGS)

test-times:
	@$(INSTALL) test
	@$(PY) -m pytest $(WORKERS) --total-times=build/test-times.txt $(ARGS)

# Settings are in setup.cfg. Measuring slows the tests down, so their time limit is off.
coverage:
	@$(INSTALL) dev
	@mkdir -p build
	@$(PY) -m pytest $(WORKERS) --timeout 0 --cov --cov-report term --cov-report html $(ARGS)

# Always a whole build: an incremental one would not repeat the warnings of unchanged pages.
docs:
	@$(INSTALL) dev
	@rm -rf build/docs
	@$(PY) -m sphinx --quiet --fail-on-warning --conf-dir docs/site . build/docs $(ARGS)
	@cp build/docs/README.html build/docs/index.html
	@echo 'The manual is in build/docs/index.html'

lint:
	@$(INSTALL) dev
	$(PY) -m ruff format --check .
	$(PY) -m ruff check .
	$(PY) -m mypy
	$(PY) .venv/bin/lint-imports --no-logo

check: lint
	$(PY) -m pytest $(WORKERS) $(ARGS)

floors:
	@$(INSTALL) run
	@sh requirements/floors.sh

wheel:
	@$(INSTALL) run
	@sh requirements/wheel.sh

windows:
	@$(INSTALL) dev
	@sh tests/windows/wine/run.sh $(ARGS)

mutants:
	@$(INSTALL) run
	@$(PY) -m tools.campaigns $(ARGS)

counterexamples:
	@$(INSTALL) test
	@$(PY) -m tests.mutants.counterexamples $(ARGS)

explore:
	@$(INSTALL) run
	@$(PY) -m chainsim explore explore-base $(ARGS)
	@$(PY) -m chainsim explore explore-money $(ARGS)

# Needs Debian's golang-go and golang-etcd-server-dev, or etcd 3.4 in another ETCD_GOPATH.
ETCD_GOPATH ?= /usr/share/gocode
build/etcd-raft: $(wildcard chainsim/examples/etcd/*.go)
	cd chainsim/examples/etcd && GO111MODULE=off GOPATH=$(ETCD_GOPATH) go build -o $(CURDIR)/$@ .

etcd: build/etcd-raft
	@$(INSTALL) run
	@$(PY) -m chainsim explore explore-protocol --exec build/etcd-raft $(ARGS)

# Each release has a folder of its own, outside .venv. Those that the tests use have a lock.
PYSYNCOBJ ?= 0.3.17
build/pysyncobj-%:
	@$(INSTALL) run
	@. requirements/build-tools.sh && $(PY) -m pip install --quiet --no-deps --use-pep517 --target $@ \
		$(if $(wildcard requirements/$(@F).lock),--require-hashes -r requirements/$(@F).lock,pysyncobj==$*)

pysyncobj: build/pysyncobj-$(PYSYNCOBJ)
	@$(INSTALL) run
	@$(PY) -m chainsim explore explore-protocol --exec "$(PY) -m chainsim.examples.pysyncobj build/pysyncobj-$(PYSYNCOBJ)" $(ARGS)

scenarios:
	@$(INSTALL) test
	@$(PY) -m tools.acceptance.scenarios --seeds $(SEEDS) $(ARGS)

fuzz:
	@$(INSTALL) test
	@$(PY) -m pip install --quiet "atheris >=3.1"
	@$(PY) -m tests.fuzz $(ARGS)

acceptance:
	@$(INSTALL) test
	@$(PY) -m tools.acceptance $(AREA) $(ARGS)

bench:
	@$(INSTALL) run
	@$(PY) -m chainsim bench $(ARGS)

# Needs Chromium (Debian's package of that name).
pictures:
	@$(INSTALL) dev
	$(PY) -m tests.browser.pictures
	$(PY) -m tests.live.pictures

golden-update:
	@$(INSTALL) test
	@$(PY) -m pytest -q tests/golden tests/docs tests/unit/scenarios/test_wrong_files.py \
		tests/unit/support/text/test_transactions.py --golden-update $(ARGS)

# Universal: one file for every platform and Python from 3.14 up, with hashes. Each smaller set is
# pinned to the versions of the largest, so that they can be installed over one another.
LOCK := $(UV) pip compile --universal --generate-hashes --python-version 3.14 --quiet \
	--no-header --no-annotate --no-emit-index-url --no-emit-find-links setup.cfg

lock:
	$(LOCK) --upgrade --extra report --extra test --extra browser-test --extra docs --extra dev -o requirements/dev.lock
	$(LOCK) --extra report --extra test -c requirements/dev.lock -o requirements/test.lock
	$(LOCK) --extra quick-test -c requirements/dev.lock -o requirements/quick.lock
	$(LOCK) --extra report -c requirements/dev.lock -o requirements/report.lock
	$(LOCK) -c requirements/dev.lock -o requirements/run.lock
	echo pip | $(LOCK:setup.cfg=-) --upgrade -o requirements/pip.lock

clean:
	rm -rf .venv .mypy_cache .ruff_cache .pytest_cache .import_linter_cache .hypothesis build dist
	rm -rf chainsim.egg-info
	find consensus nodes scenarios chainsim docs tests tools -name __pycache__ -type d -prune -exec rm -rf {} +
