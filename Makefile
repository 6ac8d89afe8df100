# `make help` lists the main targets, and CONTRIBUTING.md describes all others.
# The options are part of SHELL, because GNU Make 3.81 on macOS ignores .SHELLFLAGS.
SHELL := /bin/bash -euo pipefail
.DEFAULT_GOAL := help
.PHONY: api-check bench bench-check benchmarks build chaos check clean cluster demo docs etcd-clients etcd-fuzz \
	etcd-messages format help install lint models mutants package programs shop simulate soak sqs-clients test \
	test-all test-repeat test-system

SOURCES := Package.swift Libraries Services Examples Tests Benchmarks/Sources
# Where `make install` puts things; DESTDIR stands for the root of the system.
PREFIX ?= /usr/local
export PREFIX DESTDIR
# Debian's names of what the archiver is linked to, and of the programs that `make test-system` runs.
LIBRARIES := libsqlite3-dev zlib1g-dev
TOOLS := curl docker-compose etcd-client etcd-server iproute2 jq openssl prometheus python3 \
	python3-venv python3-yaml
LINTERS := python3 python3-venv shellcheck
# What benchmarks compare with, and what drives it.
PEERS := etcd-server nghttp2-client
# Tests that wait for clocks and sockets.
CLOCKED := DocsTests FlotillaTests FlotillaArchiveTests FlotillaClientTests FlotillaControlTests FlotillaEmbeddedTests \
	FlotillaExporterTests FlotillaNodeTests FlotillaSecurityTests FlotillaStoreTests
export CLOCKED
# Swift 6.4 has another default build system, whose file layout differs and which cannot link Foundation statically.
RELEASE_BUILD := swift build -c release --build-system native
# The build of the programs in Benchmarks/Sources. Valgrind cannot read the compiler's debug information.
BENCHMARK_BUILD := $(RELEASE_BUILD) -debug-info-format none --disable-index-store --scratch-path .build/pieces
BENCHMARKS := codecs creation neighbours pieces queues states trees workers
# The programs of a fleet, without the gateways.
FLEET := FlotillaCommand,FlotillaNodeCommand,FlotillaArchiverCommand,FlotillaExporterCommand
EXAMPLES := Bank,BankNode,Discovery,Jobs,LockWorker,SeatsNode,ShopServer
# The programs of the quick build, which the demo and the tests share.
QUICK := .build/quick/release
# Runs modules of Tests/Etcd and Tests/Fleet.
PYTHON_TESTS := PYTHONPATH=Tests/Etcd:Tests/Fleet python3 -B -m unittest --verbose

# Builds the programs of a fleet as the tests do, unless FLOTILLA_BIN names a folder of finished programs.
ifndef FLOTILLA_BIN
define BUILD_FLEET
	ops/need-packages $(LIBRARIES)
	@echo "Fetching the dependencies, and compiling the node, the command line, the archiver and the exporter."
	@echo "The first build takes 4 to 20 minutes on two cores. The last modules take minutes each, and print nothing."
	FLOTILLA_TARGETS=$(FLEET) ops/compilers/swift-build
endef
endif

help:
	@awk -F ':.*## ' '/^##@/ { print substr($$0, 5) } /^[a-z-]+:.*## / { printf "  %-13s%s\n", $$1, $$2 }' Makefile
	@echo "CONTRIBUTING.md describes the other targets."

##@ Try Flotilla

demo: ## loads real data into three nodes, kills them, and verifies that nothing is lost
	$(BUILD_FLEET)
	ops/need-packages python3
	ops/demo

cluster: ## runs three local nodes, the archiver and the exporter until Ctrl-C
	$(BUILD_FLEET)
	ops/local-cluster

shop: ## runs the example shop on http://127.0.0.1:8081 to 8083 until Ctrl-C
	ops/need-packages $(LIBRARIES)
	ops/compilers/swift-build --product ShopServer
	Examples/shop/run

##@ Build and install

build: ## builds the programs and the examples, fully optimised, in .build/release
	ops/need-packages $(LIBRARIES)
	FLOTILLA_TARGETS=$(FLEET),FlotillaEtcdCommand,FlotillaSQSCommand,$(EXAMPLES) $(RELEASE_BUILD)

# These executables run on hosts without Swift.
programs:
	ops/need-packages $(LIBRARIES)
	for program in flotilla flotilla-node flotilla-archiver flotilla-exporter flotilla-etcd flotilla-sqs; do \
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
	Tests/scripts/run-parts 'lint! build!' 'warnings units worlds'

# The phases of `test`, of `test-system`, and of both together. Suites that wait for clocks run beside work that only
# computes. The suites in Python need only the programs, so they run while the Swift tests compile.
TEST := 'build!' 'clocked+end-to-end units worlds'
SYSTEM := 'sources! programs!' 'etcd+fleet+sqs build!' 'warnings deployment external'
BOTH := 'sources! programs!' 'etcd+fleet+sqs build!' 'clocked+end-to-end units+deployment+external warnings+worlds'
RUN_PARTS := FLOTILLA_TEST_NO_SKIPS=1 Tests/scripts/run-parts
# `make test test-system` makes one run, so that the two targets do not compete for the build or the processor.
IS_BOTH := $(and $(filter test,$(MAKECMDGOALS)),$(filter test-system,$(MAKECMDGOALS)))
SELECTION := $(if $(PART),PART=$(PART),FILTER=$(FILTER))
# What a part needs when it runs alone.
NEEDS_TOOLS := $(filter sources external deployment etcd fleet sqs outside debug,$(PART))
NEEDS_BUILD := $(if $(filter units clocked end-to-end external deployment soak warnings,$(PART)),build) \
	$(if $(filter etcd fleet sqs worlds outside page,$(PART)),programs)

test: $(if $(IS_BOTH),test-system) ## runs the tests that need only Swift and Python (FILTER=KernelTests: one folder)
ifneq ($(IS_BOTH),)
	@:
else ifdef PART
	@ops/need-packages $(LIBRARIES) python3 $(if $(NEEDS_TOOLS),$(TOOLS))
	$(foreach part,$(NEEDS_BUILD),Tests/scripts/run-part $(part) &&) Tests/scripts/run-part $(PART)
else
	@ops/need-packages $(LIBRARIES) python3
	@$(if $(FILTER),Tests/scripts/test-part '$(FILTER)' $(CLOCKED),$(RUN_PARTS) $(TEST))
endif

test-system: ## runs the lint, and the tests that need Linux namespaces, etcd or Prometheus
	$(if $(FILTER)$(PART),$(error test-system takes no FILTER or PART. Run: make test $(SELECTION)))
	@ops/need-packages $(LIBRARIES) $(TOOLS) $(LINTERS)
	@$(RUN_PARTS) $(if $(IS_BOTH),$(BOTH),$(SYSTEM))

test-all: ## runs both, with the full searches, a short soak test, instruction counts and an outside build
	$(if $(FILTER)$(PART),$(error test-all takes no FILTER or PART. Run: FLOTILLA_TEST_ALL=1 make test $(SELECTION)))
	@ops/need-packages $(LIBRARIES) $(TOOLS) $(LINTERS) valgrind
	@FLOTILLA_TEST_ALL=1 $(RUN_PARTS) $(BOTH) 'soak outside pieces'

test-repeat:
	ops/need-packages $(LIBRARIES) $(TOOLS)
ifdef FILTER
	Tests/scripts/repeat-tests --rounds $(or $(ROUNDS),50) 'Tests/scripts/test-part "$(FILTER)" $(CLOCKED)'
else
	Tests/scripts/build-tests
	Tests/scripts/repeat-tests $(if $(ROUNDS),--rounds $(ROUNDS),--minutes $(or $(MINUTES),120)) \
		'Tests/scripts/run-part clocked end-to-end external' 'Tests/scripts/run-part etcd' \
		'Tests/scripts/run-part fleet sqs deployment'
endif

##@ Search for faults, and measure

simulate: ## runs simulated worlds with failing networks, disks and clocks (SEEDS=1..10000)
	ops/need-packages $(LIBRARIES)
	$(RELEASE_BUILD) --product flotilla-simulate
	@echo "commit $$(git describe --always --dirty 2>/dev/null || echo unknown)"
	.build/release/flotilla-simulate --seeds $(or $(SEEDS),1..10000)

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
	FLOTILLA_BIN=$(or $(FLOTILLA_BIN),$(QUICK)) FLOTILLA_TEST_BACKLOG_MIB=6144 $(PYTHON_TESTS) test_queues -k backlog

etcd-clients:
	ops/need-packages $(LIBRARIES) $(TOOLS) haproxy patroni postgresql python3-etcd python3-venv
	[ -x "$${KUBERNETES_BIN:-.build/clients/bin}/vault" ] || \
		micromamba create -y -p "$(CURDIR)/.build/clients" -c conda-forge kubernetes-{server,client,node}=1.34 vault=1.21 || \
		{ echo "install micromamba, or set KUBERNETES_BIN to a folder with kube-apiserver, kubectl and kubeadm 1.34, and vault" >&2; exit 1; }
	[ -n "$${FLOTILLA_BIN:-}" ] || $(MAKE) --no-print-directory build
	FLOTILLA_TEST_REQUESTS=100000 FLOTILLA_TEST_FAULTS=60 \
		$(PYTHON_TESTS) test_comparison test_faults test_etcdctl_load test_client_recipes test_kubernetes test_vault \
		test_python_clients test_proxies test_patroni

sqs-clients:
	ops/need-packages $(LIBRARIES) $(TOOLS)
	[ -n "$${FLOTILLA_BIN:-}" ] || $(MAKE) --no-print-directory build
	FLOTILLA_TEST_SECONDS=$${FLOTILLA_TEST_SECONDS:-600} FLOTILLA_TEST_TASKS=10000 FLOTILLA_TEST_REQUESTS=20000 \
		Tests/SQS/run test_moto test_sequences test_sqs_faults test_sqs_fuzz

etcd-fuzz:
	ops/need-packages python3
	[ -n "$${FLOTILLA_BIN:-}" ] || $(MAKE) --no-print-directory build
	FLOTILLA_TEST_SECONDS=$${FLOTILLA_TEST_SECONDS:-600} $(PYTHON_TESTS) test_fuzz
	FLOTILLA_TEST_SECONDS=$${FLOTILLA_TEST_SECONDS:-600} $(MAKE) --no-print-directory test FILTER=SnapshotFileTests

bench: ## measures three local nodes (FLAGS=--quick), or runs another benchmark (NAME=peers)
	ops/need-packages $(LIBRARIES) python3
ifneq ($(origin NAME),command line)
	FLOTILLA_TARGETS=$(FLEET),FlotillaSQSCommand,EmbeddedHost,QueueLoad,SQSLoad $(RELEASE_BUILD)
	Benchmarks/scripts/bench $(FLAGS)
else ifeq ($(NAME),peers)
	ops/need-packages $(PEERS)
	FLOTILLA_TARGETS=$(FLEET),FlotillaEtcdCommand,QueueLoad $(RELEASE_BUILD)
	Benchmarks/scripts/bench-peers $(FLAGS)
else ifeq ($(NAME),features)
	ops/need-packages etcd-server jq
	FLOTILLA_TARGETS=$(FLEET),FlotillaEtcdCommand,FlotillaSQSCommand,CallLoad $(RELEASE_BUILD)
	Benchmarks/scripts/bench-features $(FLAGS)
else
	$(if $(filter $(NAME),$(BENCHMARKS)),,$(error There is no benchmark '$(NAME)'. Choose one of: features peers $(BENCHMARKS)))
	FLOTILLA_TARGETS=$(NAME) $(BENCHMARK_BUILD)
	ulimit -Sn hard && .build/pieces/release/$(NAME) $(FLAGS)
endif

GATEWAY := --gateway

bench-check: $(if $(GATEWAY),build)
	ops/need-packages $(LIBRARIES) binutils python3 valgrind
	FLOTILLA_TARGETS=pieces $(BENCHMARK_BUILD)
	Benchmarks/scripts/bench-check $(GATEWAY) $(FLAGS)

benchmarks: programs
	ops/need-packages binutils python3 valgrind $(PEERS)
	Tests/scripts/build-tests
	for program in EmbeddedHost QueueLoad SQSLoad; do $(RELEASE_BUILD) --static-swift-stdlib --product "$$program"; done
	FLOTILLA_TARGETS=$$(tr ' ' , <<<'$(BENCHMARKS)') $(BENCHMARK_BUILD)
	Benchmarks/scripts/save-benchmarks $(FLAGS)
