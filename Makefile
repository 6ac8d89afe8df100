# What people run. `make` alone lists it.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: help build test test-debug lint format demo cluster shop bench bench-peers bench-check bench-codecs bench-create bench-neighbours bench-states bench-trees \
	benchmarks simulate simulate-coverage models mutants chaos soak page-test compose-test programs package install clean \
	check api-check docs fleet pieces etcd-clients etcd-fuzz etcd-messages test-sources test-build test-units test-clocked test-end-to-end \
	test-deployment test-soak test-etcd test-fleet test-worlds test-pieces test-outside

SOURCES := Package.swift Libraries Services Examples Tests Benchmarks/Package.swift Benchmarks/Sources Benchmarks/Codecs Benchmarks/Trees \
	Benchmarks/Creation Benchmarks/Halls Benchmarks/Neighbours Benchmarks/States Benchmarks/ThreeNodes
SEEDS ?= 1..10000
WORLDS ?= 300
# Where `make install` puts things; DESTDIR stands for the root of the system.
PREFIX ?= /usr/local
export PREFIX DESTDIR
# Debian's names of what the archiver is linked to, and of what the tests run beside that.
LIBRARIES := libsqlite3-dev zlib1g-dev
TOOLS := curl docker-compose etcd-client etcd-server iproute2 openssl prometheus python3 python3-yaml xz-utils
LINTERS := python3 python3-venv shellcheck
# What benchmarks compare with, and what drives it.
PEERS := etcd-server nghttp2-client
# Tests that wait for clocks and sockets.
CLOCKED := DocsTests FlotillaTests FlotillaArchiveTests FlotillaClientTests FlotillaControlTests FlotillaEmbeddedTests \
	FlotillaExporterTests FlotillaNodeTests FlotillaSecurityTests FlotillaStoreTests
# How the package in Benchmarks is built.
PIECES := -debug-info-format none --disable-index-store --package-path Benchmarks --scratch-path .build/pieces
# The programs of a fleet, without the gateway.
FLEET := FlotillaCommand,FlotillaNodeCommand,FlotillaArchiverCommand,FlotillaExporterCommand
EXAMPLES := Bank,BankNode,Discovery,Jobs,LockWorker,SeatsNode,ShopServer
# The suites that wait for clocks run one after the other, so that they don't take each other's processors.
SUITES := test-units+test-clocked+test-end-to-end+test-deployment+test-soak+test-etcd+test-fleet
# These builds include flotilla-etcd, as those of the tests do.
build programs test-debug: export FLOTILLA_WITH_ETCD := 1
# Runs modules of Tests/Etcd and Tests/Fleet.
PYTHON_TESTS := PYTHONPATH=Tests/Etcd:Tests/Fleet python3 -B -m unittest --verbose

help: ## lists the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 20

build: ## builds the services, the command line and the examples in .build/release
	ops/need-packages $(LIBRARIES)
	FLOTILLA_TARGETS=$(FLEET),FlotillaEtcdCommand,$(EXAMPLES) swift build -c release

lint: ## checks the style of sources and scripts; changes nothing
	ops/need-packages $(LINTERS)
	swift format lint --strict --recursive --parallel $(SOURCES)
	Tests/scripts/lint-scripts

format: ## brings the sources into style
	swift format format --in-place --recursive --parallel $(SOURCES)

check: ## the quick part of `test`: lint, unit tests and 50 simulated worlds
	ops/need-packages $(LIBRARIES) $(LINTERS)
	WORLDS=50 Tests/scripts/run-parts 'lint test-build' 'test-units test-worlds'

api-check: ## fails if the public API has lost or changed something since the last release
	ops/need-packages $(LIBRARIES) jq
	Tests/scripts/api-check

docs: ## builds the API reference in .build/docs, and fails on a broken link
	Tests/scripts/build-docs

ifdef FILTER
test:
	ops/need-packages $(LIBRARIES) $(TOOLS)
	Tests/scripts/test-part '$(FILTER)' $(CLOCKED)
else
test: ## builds and tests everything, as a change must before it lands (FILTER=KernelTests: one part)
	ops/need-packages $(LIBRARIES) $(TOOLS) $(LINTERS) valgrind
	Tests/scripts/run-parts 'test-sources test-build' '$(SUITES) test-outside test-pieces test-worlds'
endif

# The parts of `test`. Those with `nice` take the processor time that tests leave while they wait for clocks. The
# worlds come last, because they can use all cores to the end.
test-sources: lint
	Tests/scripts/check
	Tests/scripts/check-darwin
	Tests/scripts/make-test

test-build:
	Tests/scripts/build-tests

# A part that is made by itself builds first. `test` and `check` have done that already.
ifeq ($(MAKELEVEL),0)
$(subst +, ,$(SUITES)) test-worlds test-outside: test-build
endif

test-units:
	Tests/scripts/run-tests --skip EndToEndTests $(CLOCKED:%=--skip %)
	# These compute for seconds on a thread that the clients of other tests would wait for.
	Tests/scripts/run-tests --filter EndToEndTests.SimulatorTests

test-clocked:
	Tests/scripts/run-clocked-tests $(CLOCKED)

test-end-to-end:
	# Most of these start a fleet. Five for each processor keep it busy, and more make the nodes miss their deadlines.
	SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH=$$((5 * $$(getconf _NPROCESSORS_ONLN))) \
		Tests/scripts/run-tests --filter EndToEndTests --skip SimulatorTests --skip DeploymentTests --skip SoakTests

test-deployment:
	Tests/scripts/run-tests --filter DeploymentTests

test-soak:
	Tests/scripts/run-tests --filter SoakTests --skip SlowLinks
	# One round.
	FLOTILLA_SOAK_SECONDS=1 Tests/scripts/run-tests --filter SlowLinksSoakTests

test-etcd:
	FLOTILLA_BIN=.build/tested/release $(PYTHON_TESTS) test_comparison test_etcdctl test_calls test_stores test_faults \
		test_status test_certificates test_locks test_transport test_fuzz test_recipes

test-fleet:
	FLOTILLA_BIN=.build/tested/release $(PYTHON_TESTS) test_runbook test_operators test_lost_fleet

test-worlds:
	nice -n 19 .build/tested/release/flotilla-simulate --seeds 1..$(WORLDS)

test-pieces:
	# Without those of the gateway, whose release build would take a quarter of an hour.
	nice -n 19 $(MAKE) pieces
	nice -n 19 Benchmarks/scripts/bench-check

test-outside:
	FLOTILLA_BIN=.build/tested/release nice -n 19 Tests/scripts/outside-test

test-debug: ## runs the tests in a debug build, with its line numbers where something crashes
	ops/need-packages $(LIBRARIES) $(TOOLS)
	swift build --build-tests
	Tests/scripts/run-tests --debug --skip EndToEndTests $(CLOCKED:%=--skip %)
	Tests/scripts/run-tests --debug --no-parallel $(CLOCKED:%=--filter %)
	# Simulated worlds are the same in a debug build and in an optimised one.
	Tests/scripts/build-tests
	FLOTILLA_BIN=$(CURDIR)/.build/tested/release Tests/scripts/run-tests --debug --filter EndToEndTests.SimulatorTests

simulate: ## runs simulated worlds on networks, disks and clocks that fail (SEEDS=1..10000)
	ops/need-packages $(LIBRARIES)
	swift build -c release --product flotilla-simulate
	@echo "commit $$(git describe --always --dirty 2>/dev/null || echo unknown)"
	.build/release/flotilla-simulate --seeds $(SEEDS)

simulate-coverage: ## lists the lines that guard data and that no simulated world runs (SEEDS=1..2000)
	ops/need-packages $(LIBRARIES) python3
	Tests/scripts/simulate-coverage $(if $(filter file,$(origin SEEDS)),1..2000,$(SEEDS))

fleet: # a quick build for a first start, unless FLOTILLA_BIN names a folder that has the programs
ifndef FLOTILLA_BIN
	ops/need-packages $(LIBRARIES)
	FLOTILLA_TARGETS=$(FLEET) ops/compilers/swift-build
endif

demo: fleet ## three nodes, real data, a killed leader, nothing lost (FLOTILLA_BIN=/usr/bin: compiles nothing)
	ops/need-packages $(if $(FLOTILLA_DEMO_FILE),,unicode-data) curl
	ops/demo

shop: ## the example shop as three local processes, on http://127.0.0.1:8081 to 8083; Ctrl-C stops them
	ops/need-packages $(LIBRARIES)
	ops/compilers/swift-build --product ShopServer
	Examples/shop/run

cluster: fleet ## three local nodes, archiver and exporter in the foreground; Ctrl-C stops them
	ops/local-cluster

bench: build ## measures fresh three-node fleets on this machine (FLAGS="--quick", FLAGS="put/64 failover")
	ops/need-packages python3
	Benchmarks/scripts/bench $(FLAGS)

bench-peers: build ## the same load on etcd or Ra and on Flotilla in turns, and the ratios (FLAGS="put/64 'ra-*'")
	ops/need-packages python3 $(PEERS)
	Benchmarks/scripts/bench-peers $(FLAGS)

pieces: # the program that bench-check counts
	ops/need-packages $(LIBRARIES) python3 valgrind
	# With the versions of the other builds.
	if [ -f Package.resolved ]; then cp Package.resolved Benchmarks; fi
	swift build -c release $(PIECES) --product pieces

bench-check: build pieces ## fails when a piece on a command's way, or a call of the gateway, costs more than its threshold
	ops/need-packages binutils
	Benchmarks/scripts/bench-check --gateway $(FLAGS)

bench-codecs: ## measures a machine with Codable beside the same one with codecs by hand (FLAGS="1000 5": in flight, seconds)
	ops/need-packages $(LIBRARIES)
	if [ -f Package.resolved ]; then cp Package.resolved Benchmarks; fi
	swift build -c release $(PIECES) --product codecs
	.build/pieces/release/codecs $(FLAGS)

bench-create: ## measures `create` on nodes that have 100 and 10,000 clusters (FLAGS="1000": other numbers)
	ops/need-packages $(LIBRARIES)
	if [ -f Package.resolved ]; then cp Package.resolved Benchmarks; fi
	swift build -c release $(PIECES) --product creation
	.build/pieces/release/creation $(FLAGS)

bench-neighbours: ## measures a cluster beside a slow machine and floods of requests (FLAGS="1000 10": microseconds a command, seconds)
	ops/need-packages $(LIBRARIES)
	if [ -f Package.resolved ]; then cp Package.resolved Benchmarks; fi
	swift build -c release $(PIECES) --product neighbours
	.build/pieces/release/neighbours $(FLAGS)

bench-states: ## measures commands during the snapshot of a large CodableMachine, and contended updates (FLAGS=100000: entries)
	ops/need-packages $(LIBRARIES)
	if [ -f Package.resolved ]; then cp Package.resolved Benchmarks; fi
	swift build -c release $(PIECES) --product states
	.build/pieces/release/states $(FLAGS)

bench-trees: ## measures the machine `tree`: puts beside `kv`, watches, memory and long commands
	ops/need-packages $(LIBRARIES)
	if [ -f Package.resolved ]; then cp Package.resolved Benchmarks; fi
	swift build -c release $(PIECES) --product trees
	ulimit -n 8192 && .build/pieces/release/trees

benchmarks: programs pieces test-build ## measures and saves all that docs/benchmarks shows, in two hours (FLAGS="peers trees": some parts)
	ops/need-packages binutils $(PEERS)
	swift build -c release $(PIECES)
	Benchmarks/scripts/save-benchmarks $(FLAGS)

models: ## checks the models of protocols in Tests/Models, and that their faulty variants fail
	ops/need-packages spin gcc
	Tests/scripts/check-models

mutants: ## plants known bugs and shows that the simulator or a test finds every one (FLOTILLA_MUTANT_SEEDS=100)
	Tests/scripts/mutants

chaos: ## kills nodes of three under load for ten minutes; nothing acknowledged is lost (FLOTILLA_CHAOS_SECONDS=600)
	ops/need-packages $(LIBRARIES)
	Tests/scripts/build-tests
	FLOTILLA_CHAOS_SECONDS=$${FLOTILLA_CHAOS_SECONDS:-600} Tests/scripts/run-tests --filter ChaosTests

soak: ## operators and applications under faults, slow links, full memory, and a fleet that grows; half an hour each (FLOTILLA_SOAK_SECONDS=1800)
	ops/need-packages $(LIBRARIES)
	Tests/scripts/build-tests
	FLOTILLA_SOAK_SECONDS=$${FLOTILLA_SOAK_SECONDS:-1800} Tests/scripts/run-tests --filter SoakTests --skip SlowLinks
	# Its greedy client would leave the operators of the other fleets too little processor time.
	FLOTILLA_SOAK_SECONDS=$${FLOTILLA_SOAK_SECONDS:-1800} Tests/scripts/run-tests --filter SlowLinksSoakTests
	FLOTILLA_SOAK_MEMORY=1 FLOTILLA_SOAK_SECONDS=$${FLOTILLA_SOAK_SECONDS:-1800} \
		Tests/scripts/run-tests --no-parallel --filter MemoryUseTests --filter MemoryBudgetTests
	FLOTILLA_BIN=.build/tested/release $(PYTHON_TESTS) test_growth
	FLOTILLA_BIN=.build/tested/release FLOTILLA_TEST_CLUSTERS=1000 $(PYTHON_TESTS) test_lost_fleet -k many_clusters

etcd-clients: ## Kubernetes, Vault, Patroni and other clients of etcd under faults, for 45 minutes (FLOTILLA_SOAK_SECONDS=1800)
	ops/need-packages $(LIBRARIES) $(TOOLS) patroni postgresql python3-etcd python3-venv
	[ -x "$${KUBERNETES_BIN:-.build/clients/bin}/vault" ] || \
		micromamba create -y -p $(CURDIR)/.build/clients -c conda-forge kubernetes-{server,client,node}=1.34 vault=1.21 || \
		{ echo "install micromamba, or set KUBERNETES_BIN to a folder with kube-apiserver, kubectl and kubeadm 1.34, and vault" >&2; exit 1; }
	[ -n "$${FLOTILLA_BIN:-}" ] || $(MAKE) --no-print-directory build
	FLOTILLA_TEST_REQUESTS=100000 FLOTILLA_TEST_FAULTS=60 \
		$(PYTHON_TESTS) test_comparison test_faults test_etcdctl_load test_client_recipes test_kubernetes test_vault \
		test_python_clients test_patroni

etcd-fuzz: ## sends the gateway damaged frames, protobuf and JSON for ten minutes (FLOTILLA_TEST_SECONDS=600, FLOTILLA_TEST_SEED=1)
	ops/need-packages python3
	[ -n "$${FLOTILLA_BIN:-}" ] || $(MAKE) --no-print-directory build
	FLOTILLA_TEST_SECONDS=$${FLOTILLA_TEST_SECONDS:-600} $(PYTHON_TESTS) test_fuzz

etcd-messages: ## generates Services/etcd/Messages from Services/etcd/Protos
	ops/need-packages protobuf-compiler
	FLOTILLA_WITH_ETCD=1 swift build --scratch-path .build/generator --product protoc-gen-swift
	protoc --plugin=.build/generator/debug/protoc-gen-swift --swift_opt=Visibility=Package \
		--swift_out=Services/etcd/Messages --proto_path=Services/etcd/Protos Services/etcd/Protos/*.proto

page-test: ## looks at the exporter's status page in Chromium
	ops/need-packages $(LIBRARIES) chromium fonts-liberation python3
	Tests/scripts/build-tests
	FLOTILLA_BIN=.build/tested/release $(PYTHON_TESTS) test_status_page

compose-test: ## brings up docker-compose.yml for real, kills the leader's container, and looks at what is left
	Tests/scripts/compose-test

programs: # for machines without Swift
	ops/need-packages $(LIBRARIES)
	for program in flotilla flotilla-node flotilla-archiver flotilla-exporter flotilla-etcd; do \
		swift build -c release --static-swift-stdlib --product "$$program"; \
	done

package: programs ## makes a Debian package in .build/packages that needs no Swift, and tries it
	ops/need-packages binutils dpkg-dev python3
	Tests/scripts/package-test "$$(ops/package .build/release)"

install: programs ## builds and installs programs, systemd units, completions and manual pages (PREFIX=/usr/local)
	ops/need-packages binutils python3
	ops/install .build/release

clean: ## removes what was built
	rm -rf .build
