// swift-tools-version:6.2
import PackageDescription

let nioCore = Target.Dependency.product(name: "NIOCore", package: "swift-nio")
let nioPosix = Target.Dependency.product(name: "NIOPosix", package: "swift-nio")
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

/// A product that only the services need, and what goes with them: examples and tests. Who depends on this package with
/// `traits: []` does not fetch it. That holds for a package as long as nothing outside this list uses it.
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

// Switch: `make test` builds optimised code with the checks of a debug build, and takes warnings for errors.
let isTested = Context.environment["FLOTILLA_TESTED"] != nil
// Switch: `make demo`, `make cluster` and `make test FILTER=…` build only these targets, and what they need.
let wantedTargets = Context.environment["FLOTILLA_TARGETS"]?.split(separator: ",").map(String.init)
// Switch: adds `flotilla-etcd`. It is no trait, because applications that name no traits must not fetch its packages.
let hasGateway = isTested || Context.environment["FLOTILLA_WITH_ETCD"] != nil
// Switch: `make simulate-coverage` counts the lines of these libraries.
let counted = Context.environment["FLOTILLA_COUNTED"]?.split(separator: " ").map(String.init) ?? []

func inRelease(_ flags: String...) -> [SwiftSetting] { [.unsafeFlags(flags, .when(configuration: .release))] }

// Xcode and SwiftPM's new build system refuse warnings as errors in a package that others depend on.
let tested = [.treatAllWarnings(as: .error)] + inRelease("-enable-testing", "-assert-config", "Debug")
let swift: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
    ] + (isTested ? tested : [])
// Checks of overlapping accesses are a third of what a single command costs, so only tests have them. Since Swift 6.2
// this flag keeps nobody from depending on the package.
let hot = swift + (isTested ? [] : inRelease("-enforce-exclusivity=unchecked"))
// Tests, services and examples compile in half the time without optimisation.
let outer = swift + (isTested ? inRelease("-Onone") : [])
let counting = inRelease("-profile-generate", "-profile-coverage-mapping")

/// A library in a group of `Libraries`. It is hot if every command passes through it.
func library(_ name: String, in group: String, _ dependencies: [Target.Dependency], isHot: Bool = false) -> Target {
    .target(
        name: name, dependencies: dependencies, path: "Libraries/\(group)/\(name)",
        swiftSettings: (isHot ? hot : swift) + (counted.contains(name) ? counting : []))
}

/// A library that is part of a service, of an example or of the tests.
func part(_ name: String, in folder: String, _ dependencies: [Target.Dependency], isHot: Bool = false) -> Target {
    .target(name: name, dependencies: dependencies, path: folder, swiftSettings: isHot && !isTested ? hot : outer)
}

func program(_ name: String, in folder: String, _ dependencies: [Target.Dependency]) -> Target {
    .executableTarget(name: name, dependencies: dependencies, path: folder, swiftSettings: outer)
}

func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(name: name, dependencies: dependencies, path: "Tests/\(name)", swiftSettings: outer)
}

// A library imports only those that come before it.
let libraries: [Target] = [
    .target(name: "CFlotilla", path: "Libraries/Protocol/CFlotilla", cSettings: [.define("_GNU_SOURCE")]),
    library("FlotillaWire", in: "Protocol", ["CFlotilla", nioCore], isHot: true),
    // Text as people type and save it.
    library("FlotillaText", in: "Protocol", ["FlotillaWire"]),
    library("FlotillaAccess", in: "Protocol", ["FlotillaWire"]),
    library("FlotillaConsensus", in: "Node", ["FlotillaWire"], isHot: true),
    library("FlotillaStorage", in: "Node", ["FlotillaWire", "CFlotilla", nioCore, deque], isHot: true),
    library("FlotillaMachine", in: "StateMachines", ["FlotillaWire", nioCore], isHot: true),
    library("FlotillaMachines", in: "StateMachines", ["FlotillaMachine", "FlotillaWire", nioCore, deque], isHot: true),
    library(
        "FlotillaCoding", in: "StateMachines", ["FlotillaMachine", "FlotillaWire", nioCore, hashTrees], isHot: true),
    library(
        "FlotillaKernel", in: "Node",
        [
            "FlotillaWire", "FlotillaAccess", "FlotillaConsensus", "FlotillaStorage", "FlotillaMachine", nioCore, deque,
            heap,
        ], isHot: true),
    library("FlotillaDNS", in: "Protocol", [nioCore, nioPosix]),
    // Certificates, keys and TLS, for whatever connects or is connected to.
    library(
        "FlotillaSecurity", in: "Protocol",
        ["FlotillaAccess", "FlotillaWire", nioCore, nioEmbedded, nioSSL, nioTLS, x509, crypto, asn1, deque]),
    library(
        "FlotillaNode", in: "Node",
        [
            "FlotillaKernel", "FlotillaAccess", "FlotillaDNS", "FlotillaSecurity", "FlotillaWire",
            "FlotillaConsensus", "FlotillaStorage", "FlotillaMachine", "CFlotilla", nioCore, nioPosix, logging,
            lifecycle,
        ], isHot: true),
    library(
        "FlotillaSimulation", in: "Node",
        [
            "FlotillaKernel", "FlotillaAccess", "FlotillaConsensus", "FlotillaStorage", "FlotillaMachine",
            "FlotillaMachines", "FlotillaWire", nioCore, heap, deque,
        ], isHot: true),
    library(
        "FlotillaTesting", in: "StateMachines",
        [
            "FlotillaSimulation", "FlotillaKernel", "FlotillaConsensus", "FlotillaStorage", "FlotillaMachine",
            "FlotillaWire", nioCore,
        ]),
    library(
        "FlotillaClient", in: "SDK",
        [
            "FlotillaDNS", "FlotillaSecurity", "FlotillaWire", "FlotillaMachine", "FlotillaMachines", nioCore,
            nioPosix,
            deque, logging,
        ], isHot: true),
    library(
        "FlotillaStore", in: "SDK",
        [
            "FlotillaClient", "FlotillaText", "FlotillaNode", "FlotillaMachine", "FlotillaMachines", "FlotillaWire",
            nioCore, logging,
        ]),
    // What an application imports: the client, with calls for each of the machines that ship.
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
            "FlotillaWire", nioCore, logging, lifecycle, metrics,
        ]),
    // `Data`, `Date` and `UUID` as commands, replies and queries. No other library may depend on it.
    library("FlotillaFoundation", in: "StateMachines", ["FlotillaCoding", "FlotillaWire"]),
    // The same for `Result`.
    library("FlotillaResult", in: "StateMachines", ["FlotillaWire", nioCore]),
]

// Each service is a library with its logic, so that it can be tested, and a main of a few lines.
let services: [Target] = [
    // What the services share: their log lines, their settings, metrics as text.
    part(
        "FlotillaServing", in: "Services/common/Serving",
        [
            "FlotillaText", "FlotillaSecurity", "FlotillaWire", arguments, logging, lifecycle, hummingbird,
            hummingbirdCore, hummingbirdTLS, nioCore, signals,
        ]),
    // What the command lines share: output, exit codes, child processes.
    .target(name: "CSupervisor", path: "Services/common/Supervisor", cSettings: [.define("_GNU_SOURCE")]),
    part(
        "FlotillaCommandLine", in: "Services/common/CommandLine",
        ["CSupervisor", "FlotillaSecurity", "FlotillaText", "FlotillaWire", arguments]),
    part(
        "FlotillaNodeService", in: "Services/node/Service",
        [
            "FlotillaText", "FlotillaNode", "FlotillaKernel", "FlotillaMachine", "FlotillaMachines", "FlotillaStorage",
            "FlotillaWire", "FlotillaServing", arguments, configuration, lifecycle, logging, yams,
        ]),
    program("FlotillaNodeCommand", in: "Services/node/Main", ["FlotillaNodeService", "FlotillaServing", "CFlotilla"]),
    part(
        "FlotillaControl", in: "Services/ctl/Control",
        [
            "Flotilla", "FlotillaClient", "FlotillaText", "FlotillaMachine", "FlotillaMachines", "FlotillaSecurity",
            "FlotillaStorage", "FlotillaWire", "FlotillaCommandLine", nioCore, nioPosix, logging, arguments, histogram,
            system,
            x509,
        ]),
    part("FlotillaSimulator", in: "Services/simulate/Simulator", ["FlotillaSimulation", arguments]),
    program("FlotillaSimulateCommand", in: "Services/simulate/Main", ["FlotillaSimulator", arguments]),
    .systemLibrary(
        name: "CZlib", path: "Services/archiver/CZlib", pkgConfig: "zlib", providers: [.apt(["zlib1g-dev"])]),
    part(
        "FlotillaArchive", in: "Services/archiver/Archive",
        [
            "FlotillaClient", "FlotillaText", "FlotillaMachine", "FlotillaMachines", "FlotillaStorage", "FlotillaWire",
            "FlotillaServing", "FlotillaCommandLine", "CZlib", grdb, hummingbird, arguments, lifecycle, logging,
            nioCore, nioPosix,
        ]),
    program("FlotillaArchiverCommand", in: "Services/archiver/Main", ["FlotillaArchive"]),
    part(
        "FlotillaExporter", in: "Services/exporter/Exporter",
        [
            "FlotillaClient", "FlotillaText", "FlotillaWire", "FlotillaServing", hummingbird, arguments, lifecycle,
            logging, nioCore, nioPosix,
        ]),
    program("FlotillaExporterCommand", in: "Services/exporter/Main", ["FlotillaExporter", "FlotillaServing"]),
    program("FlotillaCommand", in: "Services/ctl/Main", ["FlotillaControl"]),
]

let gateway: [Target] = [
    part("EtcdMessages", in: "Services/etcd/Messages", [protobuf]),
    part(
        "FlotillaEtcd", in: "Services/etcd/Gateway",
        [
            "EtcdMessages", "Flotilla", "FlotillaAccess", "FlotillaDNS", "FlotillaSecurity", "FlotillaServing",
            "FlotillaText",
            "CFlotilla", protobuf, nioHPACK, hummingbird, hummingbirdCore, arguments, lifecycle, logging, nioCore,
            nioPosix, crypto, deque,
        ], isHot: true),
    program("FlotillaEtcdCommand", in: "Services/etcd/Main", ["FlotillaEtcd", "FlotillaServing"]),
    tests(
        "FlotillaEtcdTests",
        ["FlotillaEtcd", "EtcdMessages", "Flotilla", "FlotillaServing", protobuf, arguments, nioPosix]),
]
let gatewayProducts: [Product] = [.executable(name: "flotilla-etcd", targets: ["FlotillaEtcdCommand"])]
let gatewayPackages: [Package.Dependency] = [
    .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: []),
    .package(url: "https://github.com/apple/swift-nio-http2", from: "1.46.0"),
]

let shop: [Target.Dependency] = [
    "FlotillaCoding", "FlotillaEmbedded", "FlotillaMachine", arguments, hummingbird, lifecycle, logging,
]

// What docs/state-machines.md is about, and applications to look at.
let examples: [Target] = [
    part("Hall", in: "Examples/hall", ["FlotillaCoding", "FlotillaMachine"]),
    part("Seats", in: "Examples/seats/Seats", ["FlotillaMachine", "FlotillaWire", nioCore]),
    program(
        "SeatsNode", in: "Examples/seats/Main",
        ["Seats", "FlotillaEmbedded", lifecycle, logging, signals]),
    program("Jobs", in: "Examples/jobs/Main", ["Flotilla", lifecycle, logging, signals]),
    part("Accounts", in: "Examples/bank/Accounts", ["FlotillaCoding", "FlotillaMachine", "FlotillaWire"]),
    program(
        "BankNode", in: "Examples/bank/Node", ["Accounts", "FlotillaEmbedded", arguments, lifecycle, logging, signals]),
    program("Bank", in: "Examples/bank/Client", ["Accounts", "Flotilla", arguments, signals]),
    program("LockWorker", in: "Examples/lock/Worker", ["Flotilla", arguments, lifecycle, logging, signals]),
    program("Discovery", in: "Examples/discovery", ["Flotilla"]),
    program("ShopServer", in: "Examples/shop/Server", shop),
    // The shop with the next version of its machine, for the test of an upgrade.
    program("NextShop", in: "Tests/NextShop", shop + ["FlotillaWire"]),
]

let testTargets: [Target] = [
    tests(
        "DocsTests",
        [
            "FlotillaCoding", "FlotillaEmbedded", "FlotillaTesting", "Hall", "FlotillaResult", hashTrees, hummingbird,
            lifecycle, logging, signals,
        ]),
    tests("HallTests", ["Hall", "FlotillaTesting", "FlotillaWire"]),
    tests("SeatsTests", ["Seats", "FlotillaMachine", "FlotillaTesting", "FlotillaWire", nioCore]),
    tests("BankTests", ["Accounts", "FlotillaCoding", "FlotillaMachine", "FlotillaTesting", "FlotillaWire", nioCore]),
    tests("FlotillaConsensusTests", ["FlotillaConsensus", "FlotillaWire"]),
    tests("FlotillaStorageTests", ["FlotillaStorage", "FlotillaWire", "CFlotilla", nioCore, deque]),
    tests(
        "FlotillaNodeTests",
        [
            "FlotillaNode", "FlotillaKernel", "FlotillaConsensus", "FlotillaClient", "FlotillaMachine",
            "FlotillaStorage", "FlotillaWire", "CFlotilla", nioCore, logging, nioPosix, memoryLogging,
        ]),
    tests(
        "FlotillaNodeServiceTests",
        ["FlotillaNodeService", "FlotillaKernel", "FlotillaNode", "FlotillaServing", "FlotillaWire", logging]),
    tests(
        "FlotillaStoreTests",
        [
            "FlotillaStore", "Flotilla", "FlotillaClient", "FlotillaNode", "FlotillaSecurity", "FlotillaMachine",
            "FlotillaMachines", "FlotillaWire", nioCore, logging,
        ]),
    tests(
        "FlotillaEmbeddedTests",
        [
            "FlotillaEmbedded", "FlotillaClient", "FlotillaMachines", "FlotillaNode", "FlotillaTestNode",
            "FlotillaCoding", "FlotillaWire", "Hall", nioCore, logging, lifecycle, signals, metrics, hummingbird,
        ]),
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
        "FlotillaKernelTests",
        [
            "FlotillaKernel", "FlotillaAccess", "FlotillaWire", "FlotillaConsensus", "FlotillaStorage",
            "FlotillaMachine", "FlotillaMachines", nioCore,
        ]),
    tests(
        "FlotillaSimulationTests",
        [
            "FlotillaSimulation", "FlotillaKernel", "FlotillaConsensus", "FlotillaStorage", "FlotillaMachine",
            "FlotillaMachines", "FlotillaWire", nioCore,
        ]),
    tests("FlotillaTestingTests", ["FlotillaTesting", "FlotillaMachine", "FlotillaMachines", "FlotillaWire", nioCore]),
    tests("FlotillaSimulatorTests", ["FlotillaSimulator"]),
    tests(
        "FlotillaClientTests",
        [
            "FlotillaClient", "FlotillaMachine", "FlotillaMachines", "FlotillaDNS", "FlotillaWire",
            "FlotillaTestNode", nioCore, nioPosix,
        ]),
    tests(
        "FlotillaTests",
        [
            "Flotilla", "FlotillaClient", "FlotillaNode", "FlotillaKernel", "FlotillaTestNode", nioCore, lifecycle,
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
            "FlotillaStorage", "FlotillaWire", "FlotillaTestNode", grdb, nioCore, logging,
        ]),
    tests(
        "FlotillaExporterTests",
        [
            "FlotillaExporter", "FlotillaSecurity", "FlotillaServing", "FlotillaWire", arguments, hummingbird,
            lifecycle, logging, memoryLogging, nioCore, nioPosix, nioSSL, x509,
        ]),
    tests(
        "EndToEndTests",
        [
            "FlotillaClient", "FlotillaMachine", "FlotillaMachines", "FlotillaWire", "FlotillaCommand",
            "FlotillaNodeCommand", "FlotillaArchiverCommand", "FlotillaExporterCommand", "FlotillaSimulation",
            "FlotillaSimulateCommand", "TrapNode", "Jobs", "Seats", "SeatsNode", "Accounts", "Bank", "BankNode",
            "ShopServer", "NextShop", "FlotillaCoding",
            "Flotilla", "FlotillaSecurity", "FlotillaTestNode", "LockWorker", "TenantHost", nioCore, nioPosix,
            "LeaseUser", "Discovery",
        ] + (hasGateway ? ["FlotillaEtcdCommand"] : [])),
    // A program with a node in its process, for the soak test.
    program("TenantHost", in: "Tests/TenantHost", ["Flotilla", "FlotillaEmbedded", "FlotillaKernel"]),
    // A program that holds locks or works on a queue, for the soak test.
    program("LeaseUser", in: "Tests/LeaseUser", ["Flotilla", lifecycle, logging, signals]),
    // A node whose machine ends its process, for the tests of what follows from that.
    program(
        "TrapNode", in: "Tests/TrapNode",
        [
            "FlotillaNode", "FlotillaKernel", "FlotillaMachine", "FlotillaMachines", "FlotillaWire", lifecycle, logging,
            signals,
        ]),
    // A node that follows a script, for the tests of everything that speaks to nodes.
    part("FlotillaTestNode", in: "Tests/FlotillaTestNode", ["FlotillaMachine", "FlotillaWire", nioCore, nioPosix]),
]

let products: [Product] = [
    .executable(name: "flotilla", targets: ["FlotillaCommand"]),
    .executable(name: "flotilla-node", targets: ["FlotillaNodeCommand"]),
    .executable(name: "flotilla-archiver", targets: ["FlotillaArchiverCommand"]),
    .executable(name: "flotilla-exporter", targets: ["FlotillaExporterCommand"]),
    .executable(name: "flotilla-simulate", targets: ["FlotillaSimulateCommand"]),
    .library(name: "Flotilla", targets: ["Flotilla"]),
    .library(
        name: "FlotillaClient", targets: ["FlotillaClient", "FlotillaMachine", "FlotillaMachines", "FlotillaWire"]),
    .library(
        name: "FlotillaStore",
        targets: [
            "FlotillaStore", "FlotillaNode", "FlotillaClient", "FlotillaMachine", "FlotillaMachines",
            "FlotillaWire",
        ]),
    .library(
        name: "FlotillaEmbedded",
        targets: [
            "FlotillaEmbedded", "FlotillaNode", "FlotillaClient", "FlotillaMachine", "FlotillaMachines",
            "FlotillaWire",
        ]),
    .library(name: "FlotillaCoding", targets: ["FlotillaCoding", "FlotillaMachine", "FlotillaWire"]),
    .library(
        name: "FlotillaFoundation",
        targets: ["FlotillaFoundation", "FlotillaCoding", "FlotillaMachine", "FlotillaWire"]),
    .library(name: "FlotillaResult", targets: ["FlotillaResult", "FlotillaWire"]),
    .library(name: "FlotillaTesting", targets: ["FlotillaTesting", "FlotillaMachine", "FlotillaWire"]),
    .library(
        name: "FlotillaNode",
        targets: ["FlotillaNode", "FlotillaKernel", "FlotillaMachine", "FlotillaMachines", "FlotillaWire"]),
    // The heart of a node without anything that waits, to be driven by hand.
    .library(
        name: "FlotillaKernel",
        targets: [
            "FlotillaKernel", "FlotillaAccess", "FlotillaConsensus", "FlotillaStorage", "FlotillaMachine",
            "FlotillaMachines", "FlotillaWire",
        ]),
]

/// The targets that are to be built, in their order.
func wanted(_ all: [Target]) -> [Target] {
    guard var open = wantedTargets else { return all }
    var names: Set<String> = []
    while let name = open.popLast() {
        guard let target = all.first(where: { $0.name == name }), names.insert(name).inserted else { continue }
        open += target.dependencies.compactMap { if case .byNameItem(let name, _) = $0 { name } else { nil } }
    }
    return all.filter { names.contains($0.name) }
}

let targets = wanted(libraries + services + (hasGateway ? gateway : []) + examples + testTargets)

// Tests start programs by the names of the products.
let wantedProducts = (products + (hasGateway ? gatewayProducts : [])).filter { product in
    if wantedTargets == nil { return true }
    guard let program = product as? Product.Executable else { return false }
    return program.targets.allSatisfy { name in targets.contains { $0.name == name } }
}

let package = Package(
    name: "flotilla",
    platforms: [.macOS(.v15)],
    products: wantedProducts,
    traits: [
        .default(enabledTraits: ["Services"]),
        .trait(
            name: "Services", description: "The programs, such as flotilla-node, and the packages that only they need."),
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
    ] + (hasGateway ? gatewayPackages : []),
    targets: targets
)
