// swift-tools-version:6.2
import PackageDescription

// MARK: Products of other packages

let nioCore = Target.Dependency.product(name: "NIOCore", package: "swift-nio")
let nioPosix = Target.Dependency.product(name: "NIOPosix", package: "swift-nio")
let nioHTTP1 = Target.Dependency.product(name: "NIOHTTP1", package: "swift-nio")
let nioTLS = Target.Dependency.product(name: "NIOTLS", package: "swift-nio")
let nioEmbedded = Target.Dependency.product(name: "NIOEmbedded", package: "swift-nio")
let nioSSL = Target.Dependency.product(name: "NIOSSL", package: "swift-nio-ssl")
let x509 = Target.Dependency.product(name: "X509", package: "swift-certificates")
let crypto = Target.Dependency.product(name: "Crypto", package: "swift-crypto")
let asn1 = Target.Dependency.product(name: "SwiftASN1", package: "swift-asn1")
let deque = Target.Dependency.product(name: "DequeModule", package: "swift-collections")
let heap = Target.Dependency.product(name: "HeapModule", package: "swift-collections")
let hashTrees = Target.Dependency.product(name: "HashTreeCollections", package: "swift-collections")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let memoryLogging = Target.Dependency.product(name: "InMemoryLogging", package: "swift-log")
let lifecycle = Target.Dependency.product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
let signals = Target.Dependency.product(name: "UnixSignals", package: "swift-service-lifecycle")
let metrics = Target.Dependency.product(name: "Metrics", package: "swift-metrics")
let tracing = Target.Dependency.product(name: "Tracing", package: "swift-distributed-tracing")

/// A product that only services, examples and tests use. An application that depends on Flotilla with `traits: []` does
/// not fetch the product's package, provided that every use of that package goes through this function.
func service(_ product: String, of package: String) -> Target.Dependency {
    .product(name: product, package: package, condition: .when(traits: ["Services"]))
}
let arguments = service("ArgumentParser", of: "swift-argument-parser")
let configuration = service("Configuration", of: "swift-configuration")
let yams = service("Yams", of: "Yams")
let system = service("SystemPackage", of: "swift-system")
let grdb = service("GRDB", of: "GRDB.swift")
let hummingbird = service("Hummingbird", of: "hummingbird")
let hummingbirdCore = service("HummingbirdCore", of: "hummingbird")
let hummingbirdTLS = service("HummingbirdTLS", of: "hummingbird")
let protobuf = service("SwiftProtobuf", of: "swift-protobuf")
let nioHPACK = service("NIOHPACK", of: "swift-nio-http2")
let histogram = service("Histogram", of: "hdrhistogram-swift")

// MARK: Compiler settings

/// Returns compiler flags that apply only to release builds, and only if `trait`, when given, is enabled. Since Swift
/// 6.2, a package with unsafe flags can be used as a dependency.
func inRelease(with trait: String? = nil, _ flags: String...) -> [SwiftSetting] {
    [.unsafeFlags(flags, .when(configuration: .release, traits: trait.map { [$0] }))]
}

let common: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
    ] + inRelease(with: "TestBuild", "-enable-testing", "-assert-config", "Debug")
/// Settings for the libraries on the hot path of every command. Exclusivity checks are a third of the cost of a single
/// command, so only the test build has them. In the test build, the second flag overrides the first.
let hot = inRelease("-enforce-exclusivity=unchecked") + inRelease(with: "TestBuild", "-enforce-exclusivity=checked")
/// Disables optimisation in the test build for services, examples and tests, which halves their compile time.
let unoptimisedInTests = inRelease(with: "TestBuild", "-Onone")
/// Enables coverage instrumentation for the libraries that `make test PART=coverage` reports on, and for the libraries
/// that inline code from those libraries.
let counted = inRelease(with: "Coverage", "-profile-generate", "-profile-coverage-mapping")

// MARK: Targets

/// Returns the target of a library in the folder `Libraries/<group>/<name>`.
func library(
    _ name: String, in group: String, _ dependencies: [Target.Dependency], settings: [SwiftSetting] = []
) -> Target {
    .target(
        name: name, dependencies: dependencies, path: "Libraries/\(group)/\(name)", swiftSettings: common + settings)
}

/// The examples and the samples of the manual must compile with the public API alone, as applications do.
func hasPackageAccess(_ folder: String) -> Bool { !folder.hasPrefix("Examples/") && folder != "Tests/DocsTests" }

/// Returns the target of a library that is part of a service, an example or the tests.
func part(
    _ name: String, in folder: String, _ dependencies: [Target.Dependency], settings: [SwiftSetting] = [],
    resources: [Resource]? = nil
) -> Target {
    .target(
        name: name, dependencies: dependencies, path: folder, resources: resources,
        packageAccess: hasPackageAccess(folder),
        swiftSettings: common + unoptimisedInTests + settings)
}

func program(_ name: String, in folder: String, _ dependencies: [Target.Dependency]) -> Target {
    .executableTarget(
        name: name, dependencies: dependencies, path: folder, packageAccess: hasPackageAccess(folder),
        swiftSettings: common + unoptimisedInTests)
}

func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(
        name: name, dependencies: dependencies + ["TestSupport"], path: "Tests/\(name)",
        packageAccess: hasPackageAccess("Tests/\(name)"),
        swiftSettings: common + unoptimisedInTests)
}

/// Modules whose code is inlined into programs that import a `…Kit` module. SwiftPM recompiles such a program after a
/// change only if the modules are direct dependencies.
let inlinedModules: [Target.Dependency] = ["FlotillaClient", "FlotillaMachine", "FlotillaWire"]

// The libraries are listed in dependency order: each library imports only libraries that precede it.
let libraries: [Target] = [
    .target(name: "CFlotilla", path: "Libraries/Support/CFlotilla", cSettings: [.define("_GNU_SOURCE")]),
    library("FlotillaMemory", in: "Support", ["CFlotilla", nioCore], settings: hot),
    library("FlotillaWire", in: "Protocol", ["CFlotilla", nioCore], settings: hot),
    // Decoding of text files, arguments and environment variables.
    .target(
        name: "FlotillaText", dependencies: ["FlotillaWire"], path: "Libraries/Support/FlotillaText",
        swiftSettings: common, linkerSettings: [.linkedLibrary("iconv", .when(platforms: [.macOS]))]),
    library("FlotillaAccess", in: "Protocol", ["FlotillaWire"]),
    library("FlotillaConsensus", in: "Node", ["FlotillaWire", "FlotillaMemory"], settings: hot + counted),
    library(
        "FlotillaStorage", in: "Node", ["FlotillaWire", "FlotillaMemory", "CFlotilla", nioCore, deque],
        settings: hot + counted),
    library(
        "FlotillaLog", in: "Node", ["FlotillaWire", "FlotillaConsensus", "FlotillaStorage", nioCore, deque],
        settings: hot + counted),
    library(
        "FlotillaMachine", in: "StateMachines", ["FlotillaWire", "FlotillaMemory", nioCore], settings: hot + counted),
    library(
        "FlotillaMachines", in: "StateMachines", ["FlotillaMachine", "FlotillaWire", "FlotillaMemory", nioCore, deque],
        settings: hot + counted),
    library(
        "FlotillaCoding", in: "StateMachines", ["FlotillaMachine", "FlotillaWire", nioCore, hashTrees], settings: hot),
    library(
        "FlotillaEngine", in: "Node",
        [
            "FlotillaWire", "FlotillaMemory", "FlotillaAccess", "FlotillaConsensus", "FlotillaStorage", "FlotillaLog",
            "FlotillaMachine", nioCore, deque, heap,
        ], settings: hot + counted),
    library("FlotillaFleet", in: "Node", ["FlotillaWire", "FlotillaConsensus"], settings: hot + counted),
    library(
        "FlotillaKernel", in: "Node",
        [
            "FlotillaEngine", "FlotillaWire", "FlotillaMemory", "FlotillaAccess", "FlotillaConsensus", "FlotillaFleet",
            "FlotillaStorage", "FlotillaLog", "FlotillaMachine", nioCore, deque,
        ], settings: hot + counted),
    library("FlotillaDNS", in: "Support", [nioCore, nioPosix]),
    // Certificates, keys and TLS, for clients and servers.
    library(
        "FlotillaSecurity", in: "Protocol",
        ["FlotillaAccess", "FlotillaWire", nioCore, nioEmbedded, nioSSL, nioTLS, x509, crypto, asn1, deque]),
    library(
        "FlotillaNode", in: "Node",
        [
            "FlotillaKernel", "FlotillaEngine", "FlotillaAccess", "FlotillaDNS", "FlotillaSecurity", "FlotillaWire",
            "FlotillaMemory",
            "FlotillaConsensus", "FlotillaFleet", "FlotillaStorage", "FlotillaMachine", "CFlotilla", nioCore, nioPosix,
            logging, lifecycle,
        ], settings: hot),
    library(
        "FlotillaSimulation", in: "Node",
        [
            "FlotillaKernel", "FlotillaEngine", "FlotillaAccess", "FlotillaConsensus", "FlotillaStorage",
            "FlotillaMachine",
            "FlotillaMachines", "FlotillaLog", "FlotillaFleet", "FlotillaWire", nioCore, heap, deque,
        ], settings: hot + counted),
    library(
        "FlotillaTesting", in: "StateMachines",
        [
            "FlotillaSimulation", "FlotillaKernel", "FlotillaEngine", "FlotillaConsensus", "FlotillaStorage",
            "FlotillaMachine",
            "FlotillaWire", nioCore,
        ]),
    library(
        "FlotillaClient", in: "SDK",
        [
            "FlotillaDNS", "FlotillaSecurity", "FlotillaWire", "FlotillaMemory", "FlotillaMachine", "FlotillaMachines",
            "CFlotilla", nioCore, nioPosix, deque, logging, lifecycle,
        ], settings: hot),
    // The client SDK, which adds convenience methods for each built-in state machine to `FlotillaClient`.
    library(
        "Flotilla", in: "SDK",
        [
            "FlotillaClient", "FlotillaMachine", "FlotillaMachines", "FlotillaWire", nioCore, lifecycle, metrics,
            tracing,
        ]),
    library(
        "FlotillaEmbedded", in: "SDK",
        [
            "Flotilla", "FlotillaClient", "FlotillaText", "FlotillaNode", "FlotillaMachine", "FlotillaMachines",
            "FlotillaKernel", "FlotillaEngine", "FlotillaStorage", "FlotillaWire", nioCore, logging, lifecycle, metrics,
        ]),
    // Allows `Data`, `Date` and `UUID` as commands, replies and queries. Among the libraries, only `FlotillaKit` and
    // the other `…Kit` modules may depend on this module.
    library("FlotillaFoundation", in: "StateMachines", ["FlotillaCoding", "FlotillaWire"]),
    // Allows `Result` as a command, reply or query. Among the libraries, only the `…Kit` modules may depend on it.
    library("FlotillaResult", in: "StateMachines", ["FlotillaWire", nioCore]),
    // The `…Kit` modules only re-export other modules, so that an application needs one product and one import. They
    // are separate modules because the protocol conformances that they add to standard types could conflict with an
    // existing application's conformances.
    library(
        "FlotillaKit", in: "SDK",
        [
            "Flotilla", "FlotillaClient", "FlotillaCoding", "FlotillaFoundation", "FlotillaMachine", "FlotillaMachines",
            "FlotillaResult", "FlotillaWire", hashTrees, nioCore,
        ]),
    library(
        "FlotillaEmbeddedKit", in: "SDK",
        ["FlotillaKit", "FlotillaEmbedded", "FlotillaConsensus", "FlotillaKernel", "FlotillaEngine", "FlotillaStorage"]),
    library("FlotillaTestKit", in: "SDK", ["FlotillaEmbeddedKit", "FlotillaTesting"]),
]

// Each service consists of a library, which contains the logic and can be tested, and a minimal executable.
let services: [Target] = [
    // Code that all services share: log formatting, settings, and the text format of metrics.
    part(
        "FlotillaServing", in: "Services/common/Serving",
        [
            "FlotillaText", "FlotillaSecurity", "FlotillaWire", arguments, logging, lifecycle, hummingbird,
            hummingbirdCore, hummingbirdTLS, nioCore, nioHTTP1, nioPosix, signals,
        ]),
    // Code that the command-line tools share: output, exit codes and the supervision of child processes.
    .target(name: "CSupervisor", path: "Services/common/Supervisor", cSettings: [.define("_GNU_SOURCE")]),
    part(
        "FlotillaCommandLine", in: "Services/common/CommandLine",
        ["CSupervisor", "FlotillaMachine", "FlotillaSecurity", "FlotillaText", "FlotillaWire", arguments, nioCore]),
    // The snapshot file of etcd, which the archiver reads and the gateway writes.
    part("EtcdFile", in: "Services/common/EtcdFile", [nioCore, crypto], settings: hot),
    part(
        "FlotillaNodeService", in: "Services/node/Service",
        [
            "FlotillaText", "FlotillaNode", "FlotillaKernel", "FlotillaEngine", "FlotillaMachine", "FlotillaMachines",
            "FlotillaStorage",
            "FlotillaWire", "FlotillaServing", arguments, configuration, lifecycle, logging, yams,
        ]),
    program("FlotillaNodeCommand", in: "Services/node/Main", ["FlotillaNodeService", "FlotillaServing", "CFlotilla"]),
    part(
        "FlotillaControl", in: "Services/ctl/Control",
        [
            "Flotilla", "FlotillaClient", "FlotillaText", "FlotillaMachine", "FlotillaMachines", "FlotillaSecurity",
            "FlotillaStorage", "FlotillaWire", "FlotillaCommandLine", nioCore, nioPosix, logging, arguments, histogram,
            system, x509, lifecycle, "FlotillaFleet",
        ]),
    part("FlotillaSimulator", in: "Services/simulate/Simulator", ["FlotillaSimulation", arguments]),
    program("FlotillaSimulateCommand", in: "Services/simulate/Main", ["FlotillaSimulator", arguments]),
    .systemLibrary(
        name: "CZlib", path: "Services/archiver/CZlib", pkgConfig: "zlib", providers: [.apt(["zlib1g-dev"])]),
    .systemLibrary(name: "CSQLiteSetup", path: "Services/archiver/CSQLiteSetup"),
    part(
        "FlotillaArchive", in: "Services/archiver/Archive",
        [
            "FlotillaClient", "FlotillaText", "FlotillaMachine", "FlotillaMachines", "FlotillaStorage", "FlotillaWire",
            "FlotillaServing", "FlotillaCommandLine", "CZlib", grdb, hummingbird, arguments, lifecycle, logging,
            "FlotillaFleet", "EtcdFile", nioCore, nioPosix,
        ]),
    program("FlotillaArchiverCommand", in: "Services/archiver/Main", ["FlotillaArchive", "CSQLiteSetup"]),
    part(
        "FlotillaExporter", in: "Services/exporter/Exporter",
        [
            "FlotillaClient", "FlotillaText", "FlotillaWire", "FlotillaServing", hummingbird, arguments, lifecycle,
            logging, nioCore, nioPosix, "FlotillaFleet",
        ], resources: [.embedInCode("runbook.md")]),
    program("FlotillaExporterCommand", in: "Services/exporter/Main", ["FlotillaExporter", "FlotillaServing"]),
    program("FlotillaCommand", in: "Services/ctl/Main", ["FlotillaControl"]),
    part("EtcdMessages", in: "Services/etcd/Messages", [protobuf]),
    part(
        "FlotillaEtcd", in: "Services/etcd/Gateway",
        [
            "EtcdMessages", "Flotilla", "FlotillaAccess", "FlotillaSecurity", "FlotillaServing", "FlotillaText",
            "FlotillaMemory", "CFlotilla", protobuf, nioHPACK, hummingbird, hummingbirdCore, arguments, lifecycle,
            logging, nioCore, nioPosix, crypto, deque, "EtcdFile", "FlotillaCommandLine",
        ], settings: hot),
    program("FlotillaEtcdCommand", in: "Services/etcd/Main", ["FlotillaEtcd", "FlotillaServing", "CFlotilla"]),
    part(
        "FlotillaSQS", in: "Services/sqs/Gateway",
        [
            "Flotilla", "FlotillaClient", "FlotillaMachines", "FlotillaSecurity", "FlotillaServing", "FlotillaText",
            "FlotillaWire", "CFlotilla", hummingbird, arguments, lifecycle, logging, nioCore, nioHTTP1, nioPosix,
            crypto,
        ],
        // Without this feature, each call and each return of an async function looks for its executor.
        settings: hot + [.enableUpcomingFeature("NonisolatedNonsendingByDefault")]),
    program("FlotillaSQSCommand", in: "Services/sqs/Main", ["FlotillaSQS", "FlotillaServing"]),
]

let kit: [Target.Dependency] = inlinedModules + ["FlotillaKit"]
let embeddedKit: [Target.Dependency] = inlinedModules + ["FlotillaEmbeddedKit"]
let shop: [Target.Dependency] = embeddedKit + [arguments, hummingbird, lifecycle, logging]

let examples: [Target] = [
    part("Hall", in: "Examples/hall", kit),
    part("Seats", in: "Examples/seats/Seats", kit),
    program("SeatsNode", in: "Examples/seats/Main", embeddedKit + ["Seats", lifecycle, logging, signals]),
    program("Jobs", in: "Examples/jobs/Main", kit + [lifecycle, logging, signals]),
    part("Accounts", in: "Examples/bank/Accounts", kit),
    program("BankNode", in: "Examples/bank/Node", embeddedKit + ["Accounts", arguments, lifecycle, logging, signals]),
    program("Bank", in: "Examples/bank/Client", kit + ["Accounts", arguments, signals]),
    program("LockWorker", in: "Examples/lock/Worker", kit + [arguments, lifecycle, logging, signals]),
    program("Discovery", in: "Examples/discovery", kit),
    program("ShopServer", in: "Examples/shop/Server", shop),
    // The shop example with the next version of its state machine, for the upgrade test.
    program("NextShop", in: "Tests/Programs/NextShop", shop),
]

let testTargets: [Target] = [
    tests(
        "DocsTests",
        [
            "FlotillaKit", "FlotillaEmbeddedKit", "FlotillaTestKit", "Hall", hummingbird, lifecycle,
            logging, metrics, signals,
        ]),
    tests("HallTests", ["Hall", "FlotillaTesting", "FlotillaWire"]),
    tests("SeatsTests", ["Seats", "FlotillaMachine", "FlotillaTesting", "FlotillaWire", nioCore]),
    tests("BankTests", ["Accounts", "FlotillaCoding", "FlotillaMachine", "FlotillaTesting", "FlotillaWire", nioCore]),
    tests("FlotillaConsensusTests", ["FlotillaConsensus", "FlotillaWire"]),
    tests("FlotillaFleetTests", ["FlotillaFleet", "FlotillaConsensus", "FlotillaWire"]),
    tests("FlotillaStorageTests", ["FlotillaStorage", "FlotillaWire", "CFlotilla", nioCore, deque]),
    tests("FlotillaLogTests", ["FlotillaLog", "FlotillaConsensus", "FlotillaStorage", "FlotillaWire", nioCore]),
    tests(
        "FlotillaNodeTests",
        [
            "FlotillaNode", "FlotillaKernel", "FlotillaEngine", "FlotillaConsensus", "FlotillaClient",
            "FlotillaMachine",
            "FlotillaStorage", "FlotillaWire", "CFlotilla", nioCore, logging, nioPosix, memoryLogging,
        ]),
    tests(
        "FlotillaNodeServiceTests",
        [
            "FlotillaNodeService", "FlotillaKernel", "FlotillaEngine", "FlotillaNode", "FlotillaServing",
            "FlotillaWire", logging,
        ]),
    tests(
        "FlotillaStoreTests",
        [
            "FlotillaEmbedded", "Flotilla", "FlotillaClient", "FlotillaNode", "FlotillaSecurity", "FlotillaMachine",
            "FlotillaMachines", "FlotillaWire", nioCore, logging,
        ]),
    tests(
        "FlotillaEmbeddedTests",
        [
            "FlotillaEmbedded", "FlotillaClient", "FlotillaMachines", "FlotillaNode", "FlotillaTestNode",
            "FlotillaCoding", "FlotillaStorage", "FlotillaWire", "Hall", nioCore, logging, lifecycle, signals, metrics,
            hummingbird,
        ]),
    tests("FlotillaMemoryTests", ["FlotillaMemory"]),
    tests("FlotillaWireTests", ["FlotillaWire", "CFlotilla", nioCore]),
    tests("FlotillaTextTests", ["FlotillaText", "FlotillaWire"]),
    tests("FlotillaAccessTests", ["FlotillaAccess", "FlotillaWire", nioCore]),
    tests(
        "FlotillaSecurityTests",
        [
            "FlotillaSecurity", "FlotillaAccess", "FlotillaNode", "Flotilla", "FlotillaClient", "FlotillaMachine",
            "FlotillaMachines", "FlotillaStorage", "FlotillaWire", nioCore, nioEmbedded, nioPosix, nioSSL, nioTLS, x509,
            crypto, asn1, logging, memoryLogging,
        ]),
    tests("FlotillaMachineTests", ["FlotillaMachine", "FlotillaWire", nioCore]),
    tests(
        "FlotillaMachinesTests",
        ["FlotillaMachines", "FlotillaMachine", "FlotillaTesting", "FlotillaWire", nioCore]),
    tests(
        "FlotillaCodingTests",
        [
            "FlotillaCoding", "FlotillaConsensus", "FlotillaFoundation", "FlotillaResult", hashTrees, "FlotillaMachine",
            "FlotillaTesting",
            "FlotillaWire", nioCore,
        ]),
    tests(
        "FlotillaEngineTests",
        [
            "FlotillaEngine", "FlotillaConsensus", "FlotillaLog", "FlotillaMachine", "FlotillaMachines",
            "FlotillaStorage", "FlotillaWire", nioCore,
        ]),
    tests(
        "FlotillaKernelTests",
        [
            "FlotillaKernel", "FlotillaEngine", "FlotillaAccess", "FlotillaWire", "FlotillaConsensus",
            "FlotillaStorage",
            "FlotillaFleet", "FlotillaLog", "FlotillaMachine", "FlotillaMachines", nioCore,
        ]),
    tests(
        "FlotillaSimulationTests",
        [
            "FlotillaSimulation", "FlotillaKernel", "FlotillaEngine", "FlotillaConsensus", "FlotillaStorage",
            "FlotillaMachine",
            "FlotillaMachines", "FlotillaWire", nioCore,
        ]),
    tests(
        "FlotillaTestingTests",
        ["FlotillaTesting", "FlotillaCoding", "FlotillaMachine", "FlotillaMachines", "FlotillaWire", nioCore]),
    tests("FlotillaSimulatorTests", ["FlotillaSimulator"]),
    tests(
        "FlotillaClientTests",
        [
            "FlotillaClient", "FlotillaMachine", "FlotillaMachines", "FlotillaDNS", "FlotillaWire",
            "FlotillaTestNode", nioCore, nioEmbedded, nioPosix,
        ]),
    tests(
        "FlotillaTests",
        [
            "Flotilla", "FlotillaClient", "FlotillaNode", "FlotillaKernel", "FlotillaEngine", "FlotillaTestNode",
            nioCore, lifecycle,
            logging, metrics, tracing, .product(name: "InMemoryTracing", package: "swift-distributed-tracing"),
            .product(name: "MetricsTestKit", package: "swift-metrics"),
        ]),
    tests(
        "FlotillaControlTests",
        [
            "FlotillaControl", "FlotillaCommandLine", "FlotillaText", "FlotillaMachines", "FlotillaSecurity",
            "FlotillaStorage",
            "FlotillaWire",
            "FlotillaTestNode", nioCore, nioPosix, arguments, x509,
        ]),
    tests(
        "FlotillaArchiveTests",
        [
            "FlotillaArchive", "FlotillaClient", "FlotillaCommandLine", "FlotillaMachine", "FlotillaMachines",
            "FlotillaFleet", "FlotillaServing", "FlotillaStorage", "FlotillaWire", "FlotillaTestNode", grdb, nioCore,
            logging,
        ]),
    tests(
        "FlotillaExporterTests",
        [
            "FlotillaExporter", "FlotillaFleet", "FlotillaSecurity", "FlotillaServing", "FlotillaWire", arguments,
            hummingbird,
            lifecycle, logging, memoryLogging, nioCore, nioEmbedded, nioHTTP1, nioPosix, nioSSL, x509,
        ]),
    tests(
        "FlotillaEtcdTests",
        ["FlotillaEtcd", "EtcdFile", "EtcdMessages", "Flotilla", "FlotillaServing", protobuf, arguments, nioPosix]),
    tests("FlotillaSQSTests", ["FlotillaSQS", "Flotilla", "FlotillaSecurity", nioCore]),
    tests(
        "EndToEndTests",
        [
            "FlotillaClient", "FlotillaMachine", "FlotillaMachines", "FlotillaWire", "FlotillaCommand",
            "FlotillaNodeCommand", "FlotillaArchiverCommand", "FlotillaExporterCommand", "FlotillaSimulation",
            "FlotillaSimulateCommand", "TrapNode", "Jobs", "Seats", "SeatsNode", "Accounts", "Bank", "BankNode",
            "ShopServer", "NextShop", "FlotillaCoding",
            "Flotilla", "FlotillaSecurity", "FlotillaTestNode", "LockWorker", "TenantHost", nioCore, nioPosix,
            "LeaseUser", "Discovery", "FlotillaEtcdCommand", "FlotillaSQSCommand",
        ]),
    // An application with an embedded node, for `make bench`.
    program("EmbeddedHost", in: "Benchmarks/Sources/Embedded", inlinedModules + ["FlotillaEmbeddedKit", nioCore]),
    // A producer and a worker of a queue, for `make bench`.
    program(
        "QueueLoad", in: "Benchmarks/Sources/QueueLoad", inlinedModules + ["Flotilla", "FlotillaMachines", nioCore]),
    // Each call of the built-in state machines, for `make bench NAME=features`.
    program("CallLoad", in: "Benchmarks/Sources/CallLoad", inlinedModules + ["Flotilla", "FlotillaMachines", nioCore]),
    // A client of the SQS gateway, for `make bench`.
    program("SQSLoad", in: "Benchmarks/Sources/SQSLoad", ["FlotillaText", crypto, nioCore, nioPosix]),
    // An application with an embedded node, for the soak test.
    program(
        "TenantHost", in: "Tests/Programs/TenantHost",
        ["Flotilla", "FlotillaEmbedded", "FlotillaKernel", "FlotillaEngine"]),
    // A program that holds locks or works on a queue, for the soak test.
    program("LeaseUser", in: "Tests/Programs/LeaseUser", ["Flotilla", lifecycle, logging, signals]),
    // A node whose state machine crashes the process.
    program(
        "TrapNode", in: "Tests/Programs/TrapNode",
        [
            "FlotillaNode", "FlotillaKernel", "FlotillaEngine", "FlotillaMachine", "FlotillaMachines", "FlotillaWire",
            lifecycle, logging,
            signals, nioCore, "FlotillaCoding",
        ]),
    // Test traits that schedule and skip tests, the sizes of randomized tests, and system calls that are not portable.
    part("TestSupport", in: "Tests/TestSupport", []),
    tests("TestSupportTests", []),
    // A fake node with scripted responses, for testing clients.
    part(
        "FlotillaTestNode", in: "Tests/FlotillaTestNode",
        ["FlotillaMachine", "FlotillaWire", "TestSupport", nioCore, nioPosix]),
]

func benchmark(_ name: String, in folder: String, _ dependencies: [Target.Dependency]) -> Target {
    program(name, in: "Benchmarks/Sources/\(folder)", dependencies)
}

let benchmarks: [Target] = [
    part("Halls", in: "Benchmarks/Sources/Halls", ["FlotillaCoding", nioCore]),
    part("ThreeNodes", in: "Benchmarks/Sources/ThreeNodes", ["Halls", "FlotillaClient", "FlotillaNode", logging]),
    benchmark(
        "pieces", in: "Pieces",
        [
            "Halls", "FlotillaConsensus", "FlotillaKernel", "FlotillaEngine", "FlotillaMachine", "FlotillaMachines",
            "FlotillaStorage",
            "FlotillaWire", nioCore,
        ]),
    benchmark("codecs", in: "Codecs", ["ThreeNodes"]),
    benchmark("creation", in: "Creation", ["ThreeNodes", "Flotilla"]),
    benchmark("neighbours", in: "Neighbours", ["ThreeNodes", "Flotilla", nioPosix]),
    benchmark("queues", in: "Queues", ["FlotillaMachine", "FlotillaMachines", "FlotillaWire", nioCore]),
    benchmark("states", in: "States", ["ThreeNodes", "Flotilla", hashTrees]),
    benchmark("trees", in: "Trees", ["ThreeNodes", "Flotilla", nioPosix]),
    benchmark("workers", in: "Workers", ["ThreeNodes", "Flotilla", nioPosix]),
]

// MARK: The package

// SwiftPM recompiles a target only if a direct dependency has changed. A product therefore lists every module that it
// re-exports, or an application's stale object files could crash after an update of Flotilla.
let clientModules = ["Flotilla", "FlotillaClient", "FlotillaMachine", "FlotillaMachines", "FlotillaWire"]
let kitModules = ["FlotillaKit", "FlotillaCoding", "FlotillaFoundation", "FlotillaResult"] + clientModules
let embeddedKitModules =
    [
        "FlotillaEmbeddedKit", "FlotillaEmbedded", "FlotillaNode", "FlotillaKernel", "FlotillaEngine",
        "FlotillaConsensus",
        "FlotillaStorage",
    ] + kitModules

let products: [Product] = [
    .executable(name: "flotilla", targets: ["FlotillaCommand"]),
    .executable(name: "flotilla-node", targets: ["FlotillaNodeCommand"]),
    .executable(name: "flotilla-archiver", targets: ["FlotillaArchiverCommand"]),
    .executable(name: "flotilla-exporter", targets: ["FlotillaExporterCommand"]),
    .executable(name: "flotilla-etcd", targets: ["FlotillaEtcdCommand"]),
    .executable(name: "flotilla-sqs", targets: ["FlotillaSQSCommand"]),
    .executable(name: "flotilla-simulate", targets: ["FlotillaSimulateCommand"]),
    .library(name: "FlotillaKit", targets: kitModules),
    .library(name: "FlotillaEmbeddedKit", targets: embeddedKitModules),
    .library(name: "FlotillaTestKit", targets: ["FlotillaTestKit", "FlotillaTesting"] + embeddedKitModules),
    .library(name: "Flotilla", targets: clientModules),
    .library(
        name: "FlotillaClient", targets: ["FlotillaClient", "FlotillaMachine", "FlotillaMachines", "FlotillaWire"]),
    .library(
        name: "FlotillaEmbedded",
        targets: ["FlotillaEmbedded", "FlotillaNode"] + clientModules),
    .library(name: "FlotillaCoding", targets: ["FlotillaCoding", "FlotillaMachine", "FlotillaWire"]),
    .library(
        name: "FlotillaFoundation",
        targets: ["FlotillaFoundation", "FlotillaCoding", "FlotillaMachine", "FlotillaWire"]),
    .library(name: "FlotillaResult", targets: ["FlotillaResult", "FlotillaWire"]),
    .library(name: "FlotillaTesting", targets: ["FlotillaTesting", "FlotillaMachine", "FlotillaWire"]),
    .library(
        name: "FlotillaNode",
        targets: [
            "FlotillaNode", "FlotillaKernel", "FlotillaEngine", "FlotillaMachine", "FlotillaMachines", "FlotillaWire",
        ]),
    // The settings of a node.
    .library(
        name: "FlotillaKernel",
        targets: [
            "FlotillaKernel", "FlotillaEngine", "FlotillaAccess", "FlotillaConsensus", "FlotillaStorage",
            "FlotillaMachine",
            "FlotillaMachines", "FlotillaWire",
        ]),
]

let package = Package(
    name: "flotilla",
    platforms: [.macOS(.v15)],
    products: products,
    traits: [
        .default(enabledTraits: ["Services"]),
        .trait(
            name: "Services", description: "The programs, such as flotilla-node, and the packages that only they need."),
        .trait(
            name: "TestBuild",
            description: "For Flotilla's own tests: a release build with assertions.",
            enabledTraits: ["Services"]),
        .trait(
            name: "Coverage", description: "For Flotilla's own tests: counts the lines that the simulator executes.",
            enabledTraits: ["Services"]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-certificates", from: "1.21.1"),
        .package(url: "https://github.com/apple/swift-crypto", from: "4.5.2"),
        .package(url: "https://github.com/apple/swift-asn1", from: "1.7.4"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-configuration", from: "1.4.0", traits: ["YAML"]),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-system", from: "1.8.1"),
        .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
        .package(url: "https://github.com/groue/GRDB.swift", from: "7.10.0"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: []),
        .package(url: "https://github.com/apple/swift-nio-http2", from: "1.46.0"),
    ],
    targets: libraries + services + examples + testTargets
)

// SwiftPM builds either one product or all products, and always all tests. FLOTILLA_TARGETS=A,B reduces the package to
// these targets and their dependencies, so that `make demo` and `make test FILTER=…` compile only what they run.
if var pending = Context.environment["FLOTILLA_TARGETS"]?.split(separator: ",").map(String.init) {
    // The benchmarks are built only on request.
    package.targets += benchmarks
    var needed: Set<String> = []
    while let name = pending.popLast() {
        guard let target = package.targets.first(where: { $0.name == name }), needed.insert(name).inserted else {
            continue
        }
        pending += target.dependencies.compactMap { if case .byNameItem(let name, _) = $0 { name } else { nil } }
    }
    package.targets.removeAll { !needed.contains($0.name) }
    package.products.removeAll { ($0 as? Product.Executable)?.targets.allSatisfy(needed.contains) != true }
}
