# `make help` lists the main targets, and CONTRIBUTING.md describes all others.
# The options are part of SHELL, because GNU Make 3.81 on macOS ignores .SHELLFLAGS.
SHELL := /bin/bash -euo pipefail
.DEFAULT_GOAL := help
.PHONY: api-check bench bench-check bench-codecs bench-create bench-neighbours bench-peers bench-states \
	bench-trees bench-workers benchmarks build chaos check clean cluster compose-test demo docs etcd-clients etcd-fuzz \
	etcd-messages fleet format help install lint models mutants package page-test pieces programs shop simulate \
	simulate-coverage soak test test-all test-build test-clocked test-debug test-deployment test-end-to-end \
	test-etcd test-external test-fleet test-outside test-pieces test-programs test-repeat test-soak \
	test-sources test-system test-threads test-tools test-units test-warnings test-worlds

SOURCES := Package.swift Libraries Services Examples Tests Benchmarks/Sources
SEEDS ?= 1..10000
WORLDS ?= $(if $(filter 1,$(FLOTILLA_TEST_ALL)),300,50)
# Where `make install` puts things; DESTDIR stands for the root of the system.
PREFIX ?= /usr/local
export PREFIX DESTDIR
# Debian's names of what the archiver is linked to, and of the programs that `make test-system` runs.
LIBRARIES := libsqlite3-dev zlib1g-dev
TOOLS := curl docker-compose etcd-client etcd-server iproute2 jq openssl prometheus python3 python3-yaml
LINTERS := python3 python3-venv shellcheck
# What benchmarks compare with, and what drives it.
PEERS := etcd-server nghttp2-client
# Tests that wait for clocks and sockets.
CLOCKED := DocsTests FlotillaTests FlotillaArchiveTests FlotillaClientTests FlotillaControlTests FlotillaEmbeddedTests \
	FlotillaExporterTests FlotillaNodeTests FlotillaSecurityTests FlotillaStoreTests
# Swift suites that need programs from TOOLS, or namespaces. They belong to `make test-system`.
EXTERNAL := (EndToEnd|Security)Tests\.(ArchiverMetrics|EncryptedPages|Exporter|OpenSSL|Shop|SlowName|SmallDisk)Tests(/|$$)
# Swift 6.4 has another default build system, whose file layout differs and which cannot link Foundation statically.
RELEASE_BUILD := swift build -c release --build-system native
# The build of the programs in Benchmarks/Sources. Valgrind cannot read the compiler's debug information.
BENCHMARK_BUILD := $(RELEASE_BUILD) -debug-info-format none --disable-index-store --scratch-path .build/pieces
# The programs of a fleet, without the gateway.
FLEET := FlotillaCommand,FlotillaNodeCommand,FlotillaArchiverCommand,FlotillaExporterCommand
EXAMPLES := Bank,BankNode,Discovery,Jobs,LockWorker,SeatsNode,ShopServer
# The programs of the quick build, which the demo and the tests share.
QUICK := .build/quick/release
# Runs modules of Tests/Etcd and Tests/Fleet.
PYTHON_TESTS := PYTHONPATH=Tests/Etcd:Tests/Fleet python3 -B -m unittest --verbose
# Gives a command only the processor time that tests leave unused. SwiftPM would undo `nice` for its compilers.
IN_BACKGROUND := $(shell chrt --idle 0 echo chrt --idle 0 2>/dev/null || echo nice -n 19)

help:
	@awk -F ':.*## ' '/^##@/ { print substr($$0, 5) } /^[a-z-]+:.*## / { printf "  %-13s%s\n", $$1, $$2 }' Makefile
	@echo "CONTRIBUTING.md describes the other targets."

##@ Try Flotilla

demo: fleet ## loads real data into three nodes, kills them, and verifies that nothing is lost
	ops/need-packages python3
	ops/demo

cluster: fleet ## runs three local nodes, the archiver and the exporter until Ctrl-C
	ops/local-cluster

shop: ## runs the example shop on http://127.0.0.1:8081 to 8083 until Ctrl-C
	ops/need-packages $(LIBRARIES)
	ops/compilers/swift-build --product ShopServer
	Examples/shop/run

# FLOTILLA_BIN names a folder of finished programs, such as /usr/bin.
fleet:
ifndef FLOTILLA_BIN
	ops/need-packages $(LIBRARIES)
	@echo "Fetching the dependencies, and compiling the node, the command line, the archiver and the exporter."
	@echo "The first build takes 5 to 15 minutes on two cores. The last modules take minutes each, and print nothing."
	FLOTILLA_TARGETS=$(FLEET) ops/compilers/swift-build
endif

##@ Build and install

build: ## builds the programs and the examples, fully optimised, in .build/release
	ops/need-packages $(LIBRARIES)
	FLOTILLA_TARGETS=$(FLEET),FlotillaEtcdCommand,$(EXAMPLES) $(RELEASE_BUILD)

# These executables run on hosts without Swift.
programs:
	ops/need-packages $(LIBRARIES)
	for program in flotilla flotilla-node flotilla-archiver flotilla-exporter flotilla-etcd; do \
		$(RELEASE_BUILD) --static-swift-stdlib --product "$$program"; \
	done

package: programs ## builds and tests a Debian package in .build/packages
	ops/need-packages binutils dpkg-dev python3
	Tests/scripts/package-test "$$(ops/package .build/release)"

install: programs ## installs the programs, the systemd units and the manual (PREFIX=/usr/local)
	ops/need-packages binutils python3
	ops/install .build/release

docs:
	Tests/scripts/build-docs

etcd-messages:
	ops/need-packages protobuf-compiler
	swift build --scratch-path .build/generator --product protoc-gen-swift
	protoc --plugin=.build/generator/debug/protoc-gen-swift --swift_opt=Visibility=Package \
		--swift_out=Services/etcd/Messages --proto_path=Services/etcd/Protos Services/etcd/Protos/*.proto

clean: ## removes all build results
	rm -rf .build

##@ Check a change

format: ## formats the Swift sources
	swift format format --in-place --recursive --parallel $(SOURCES)

lint:
	ops/need-packages $(LINTERS)
	swift format lint --strict --recursive --parallel $(SOURCES)
	Tests/scripts/lint-scripts

api-check:
	ops/need-packages $(LIBRARIES) jq
	Tests/scripts/api-check

check: ## runs the lint, the unit tests and 50 simulated worlds
	ops/need-packages $(LIBRARIES) $(LINTERS)
	Tests/scripts/run-parts 'lint! test-build!' 'test-warnings test-units test-worlds'

# The phases of `test`, of `test-system`, and of both together. Suites that wait for clocks run beside work that only
# computes. The suites in Python need only the programs, so they run while the Swift tests compile.
TEST := 'test-build!' 'test-clocked+test-end-to-end test-units test-worlds'
SYSTEM := 'test-sources! test-programs!' 'test-etcd+test-fleet test-build!' 'test-warnings test-deployment test-external'
BOTH := 'test-sources! test-programs!' 'test-etcd+test-fleet test-build!' \
	'test-clocked+test-end-to-end test-units+test-deployment+test-external test-warnings+test-worlds'
RUN_PARTS := FLOTILLA_TEST_NO_SKIPS=1 Tests/scripts/run-parts
# `make test test-system` makes one run, so that the two targets do not compete for the build or the processor.
IS_BOTH := $(and $(filter test,$(MAKECMDGOALS)),$(filter test-system,$(MAKECMDGOALS)))

test: $(if $(IS_BOTH),test-system) ## runs the tests that need only Swift and Python (FILTER=KernelTests: one folder)
ifneq ($(IS_BOTH),)
	@:
else
	@ops/need-packages $(LIBRARIES) python3
	@$(if $(FILTER),Tests/scripts/test-part '$(FILTER)' $(CLOCKED),$(RUN_PARTS) $(TEST))
endif

test-system: ## runs the lint, and the tests that need Linux namespaces, etcd or Prometheus
	$(if $(FILTER),$(error test-system takes no FILTER. Run: make test-tools test FILTER=$(FILTER)))
	@ops/need-packages $(LIBRARIES) $(TOOLS) $(LINTERS)
	@$(RUN_PARTS) $(if $(IS_BOTH),$(BOTH),$(SYSTEM))

test-all: ## runs both, with the full searches, a short soak test, instruction counts and an outside build
	$(if $(FILTER),$(error test-all takes no FILTER. Run: FLOTILLA_TEST_ALL=1 make test FILTER=$(FILTER)))
	@ops/need-packages $(LIBRARIES) $(TOOLS) $(LINTERS) valgrind
	@FLOTILLA_TEST_ALL=1 $(RUN_PARTS) $(BOTH) 'test-soak test-outside test-pieces'

ifdef FILTER
test-repeat: test-tools
	Tests/scripts/repeat-tests --rounds $(or $(ROUNDS),50) 'Tests/scripts/test-part "$(FILTER)" $(CLOCKED)'
else
test-repeat: test-build test-tools
	Tests/scripts/repeat-tests $(if $(ROUNDS),--rounds $(ROUNDS),--minutes $(or $(MINUTES),120)) \
		'make -k test-clocked test-end-to-end test-external' 'make -k test-etcd' \
		'make -k test-fleet test-deployment'
endif

test-debug:
	ops/need-packages $(LIBRARIES) $(TOOLS)
	swift build --build-tests
	Tests/scripts/run-tests --debug --skip EndToEndTests $(CLOCKED:%=--skip %)
	Tests/scripts/run-tests --debug --no-parallel $(CLOCKED:%=--filter %)
	# Simulated worlds are the same in a debug build and in an optimised one.
	Tests/scripts/build-tests
	FLOTILLA_BIN="$(CURDIR)/$(QUICK)" Tests/scripts/run-tests --debug --filter EndToEndTests.SimulatorTests

# The parts of the test runs. A part that is made individually first installs and builds what it needs.
ifeq ($(MAKELEVEL),0)
test-units test-clocked test-end-to-end test-external test-deployment test-soak test-warnings: test-build
test-etcd test-fleet test-worlds test-outside: test-programs
test-sources test-external test-deployment test-etcd test-fleet test-outside: test-tools
endif

test-tools:
	ops/need-packages $(LIBRARIES) $(TOOLS)

test-sources: lint
	Tests/scripts/check
	Tests/scripts/check-darwin
	Tests/scripts/make-test

test-programs:
	ops/need-packages $(LIBRARIES) python3
	Tests/scripts/build-tests --programs

test-build:
	ops/need-packages $(LIBRARIES) python3
	$(IN_BACKGROUND) Tests/scripts/build-tests

test-warnings:
	Tests/scripts/check-warnings

# The parts of `make test` must not depend on the programs that this host happens to have.
test-units test-clocked test-end-to-end: export FLOTILLA_TEST_NO_TOOLS := 1

test-units:
	Tests/scripts/run-tests --skip EndToEndTests $(CLOCKED:%=--skip %)
	# These compute for seconds on a thread that the clients of other tests would wait for.
	Tests/scripts/run-tests --filter EndToEndTests.SimulatorTests

test-clocked:
	FLOTILLA_TEST_SKIP='$(EXTERNAL)' Tests/scripts/run-clocked-tests $(CLOCKED)

test-end-to-end:
	Tests/scripts/run-tests --filter EndToEndTests --skip SimulatorTests --skip DeploymentTests --skip SoakTests \
		--skip MemoryUseTests --skip MemoryBudgetTests --skip '$(EXTERNAL)'

test-external:
	Tests/scripts/run-tests --filter '$(EXTERNAL)'

test-deployment:
	Tests/scripts/run-tests --filter DeploymentTests

test-soak:
	Tests/scripts/run-tests --filter SoakTests --skip SlowLinks
	# One round.
	FLOTILLA_SOAK_SECONDS=1 Tests/scripts/run-tests --filter SlowLinksSoakTests

test-etcd:
	FLOTILLA_BIN=$(QUICK) $(PYTHON_TESTS) test_comparison test_etcdctl test_calls test_stores test_faults \
		test_status test_certificates test_locks test_transport test_fuzz test_recipes test_manual test_http \
		test_migration test_busy_leases test_half_closed

test-fleet:
	FLOTILLA_BIN=$(QUICK) $(PYTHON_TESTS) test_runbook test_operators test_lost_fleet test_health test_services \
		test_repeated_restores test_restore_capacity test_rollout test_package_version test_safe_defaults

test-worlds:
	$(IN_BACKGROUND) $(QUICK)/flotilla-simulate --seeds 1..$(WORLDS)
	# With worker threads.
	$(IN_BACKGROUND) $(QUICK)/flotilla-simulate --seeds 1000001..$$((1000000 + $(WORLDS) / 2))

test-pieces:
	# Without those of the gateway, whose release build would take a quarter of an hour.
	$(IN_BACKGROUND) $(MAKE) pieces
	$(IN_BACKGROUND) Benchmarks/scripts/bench-check

test-outside:
	FLOTILLA_BIN=$(QUICK) $(IN_BACKGROUND) Tests/scripts/outside-test

##@ Search for faults, and measure

simulate: ## runs simulated worlds with failing networks, disks and clocks (SEEDS=1..10000)
	ops/need-packages $(LIBRARIES)
	$(RELEASE_BUILD) --product flotilla-simulate
	@echo "commit $$(git describe --always --dirty 2>/dev/null || echo unknown)"
	.build/release/flotilla-simulate --seeds $(SEEDS)

simulate-coverage:
	ops/need-packages $(LIBRARIES) python3
	Tests/scripts/simulate-coverage $(if $(filter file,$(origin SEEDS)),1..2000,$(SEEDS))

models:
	ops/need-packages spin gcc
	Tests/scripts/check-models

mutants:
	Tests/scripts/mutants

chaos:
	ops/need-packages $(LIBRARIES)
	Tests/scripts/build-tests
	FLOTILLA_CHAOS_SECONDS=$${FLOTILLA_CHAOS_SECONDS:-600} Tests/scripts/run-tests --filter ChaosTests

soak:
	ops/need-packages $(LIBRARIES)
	Tests/scripts/build-tests
	FLOTILLA_SOAK_SECONDS=$${FLOTILLA_SOAK_SECONDS:-1800} Tests/scripts/run-tests --filter SoakTests --skip SlowLinks
	# Its greedy client would leave the operators of the other fleets too little processor time.
	FLOTILLA_SOAK_SECONDS=$${FLOTILLA_SOAK_SECONDS:-1800} Tests/scripts/run-tests --filter SlowLinksSoakTests
	FLOTILLA_SOAK_MEMORY=1 FLOTILLA_SOAK_SECONDS=$${FLOTILLA_SOAK_SECONDS:-1800} \
		Tests/scripts/run-tests --no-parallel --filter MemoryUseTests --filter MemoryBudgetTests
	FLOTILLA_BIN=$(or $(FLOTILLA_BIN),$(QUICK)) $(PYTHON_TESTS) test_growth
	FLOTILLA_BIN=$(or $(FLOTILLA_BIN),$(QUICK)) FLOTILLA_TEST_CLUSTERS=1000 $(PYTHON_TESTS) test_lost_fleet -k many_clusters

etcd-clients:
	ops/need-packages $(LIBRARIES) $(TOOLS) haproxy patroni postgresql python3-etcd python3-venv
	[ -x "$${KUBERNETES_BIN:-.build/clients/bin}/vault" ] || \
		micromamba create -y -p "$(CURDIR)/.build/clients" -c conda-forge kubernetes-{server,client,node}=1.34 vault=1.21 || \
		{ echo "install micromamba, or set KUBERNETES_BIN to a folder with kube-apiserver, kubectl and kubeadm 1.34, and vault" >&2; exit 1; }
	[ -n "$${FLOTILLA_BIN:-}" ] || $(MAKE) --no-print-directory build
	FLOTILLA_TEST_REQUESTS=100000 FLOTILLA_TEST_FAULTS=60 \
		$(PYTHON_TESTS) test_comparison test_faults test_etcdctl_load test_client_recipes test_kubernetes test_vault \
		test_python_clients test_proxies test_patroni

etcd-fuzz:
	ops/need-packages python3
	[ -n "$${FLOTILLA_BIN:-}" ] || $(MAKE) --no-print-directory build
	FLOTILLA_TEST_SECONDS=$${FLOTILLA_TEST_SECONDS:-600} $(PYTHON_TESTS) test_fuzz
	FLOTILLA_TEST_SECONDS=$${FLOTILLA_TEST_SECONDS:-600} $(MAKE) --no-print-directory test FILTER=SnapshotFileTests

test-threads:
	ops/need-packages $(LIBRARIES)
	mkdir -p .build/threads
	clang -c -fPIC Tests/scripts/mutex-annotations.c -o .build/threads/mutex-annotations.o
	FLOTILLA_TARGETS=FlotillaNodeTests swift build --sanitize thread --build-tests --scratch-path .build/threads \
		-Xlinker "$(CURDIR)/.build/threads/mutex-annotations.o"
	TSAN_OPTIONS=halt_on_error=1 .build/threads/debug/flotillaPackageTests.xctest --testing-library swift-testing \
		--filter MachineThreadsTests

page-test:
	ops/need-packages $(LIBRARIES) chromium fonts-liberation python3
	Tests/scripts/build-tests
	FLOTILLA_BIN=$(QUICK) $(PYTHON_TESTS) test_status_page

compose-test:
	Tests/scripts/compose-test

bench: ## measures three local nodes (FLAGS=--quick)
	ops/need-packages $(LIBRARIES) python3
	FLOTILLA_TARGETS=$(FLEET),EmbeddedHost $(RELEASE_BUILD)
	Benchmarks/scripts/bench $(FLAGS)

bench-peers: build
	ops/need-packages python3 $(PEERS)
	Benchmarks/scripts/bench-peers $(FLAGS)

pieces:
	ops/need-packages $(LIBRARIES) python3 valgrind
	FLOTILLA_TARGETS=pieces $(BENCHMARK_BUILD)

bench-check: build pieces
	ops/need-packages binutils
	Benchmarks/scripts/bench-check --gateway $(FLAGS)

bench-codecs bench-create bench-neighbours bench-states bench-trees bench-workers: bench-%:
	ops/need-packages $(LIBRARIES)
	FLOTILLA_TARGETS=$(*:create=creation) $(BENCHMARK_BUILD)
	ulimit -Sn hard && .build/pieces/release/$(*:create=creation) $(FLAGS)

benchmarks: programs pieces test-build
	ops/need-packages binutils $(PEERS)
	$(RELEASE_BUILD) --static-swift-stdlib --product EmbeddedHost
	FLOTILLA_TARGETS=codecs,creation,neighbours,states,trees,workers $(BENCHMARK_BUILD)
	Benchmarks/scripts/save-benchmarks $(FLAGS)
