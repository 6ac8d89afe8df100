// swift-tools-version:6.2
import PackageDescription

let package = Package(
    name: "servers",
    platforms: [.macOS(.v15)],
    dependencies: [
        .package(url: "https://flotilla.example/flotilla.git", from: "1.0.0"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    ],
    targets: [
        .executableTarget(
            name: "Web",
            dependencies: [
                .product(name: "FlotillaEmbeddedKit", package: "flotilla"),
                .product(name: "Hummingbird", package: "hummingbird"),
            ]),
        // Applications written for release 0.1. Tests/scripts/outside-test copies their sources from Tests/Released.
        .executableTarget(
            name: "Jobs",
            dependencies: [
                .product(name: "FlotillaClient", package: "flotilla"), .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .target(
            name: "Seats",
            dependencies: [
                .product(name: "FlotillaNode", package: "flotilla"), .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .executableTarget(
            name: "SeatsNode",
            dependencies: [
                "Seats", .product(name: "FlotillaNode", package: "flotilla"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
                .product(name: "UnixSignals", package: "swift-service-lifecycle"),
            ]),
        // Applications written for release 0.2, whose sources are copied from Tests/Released.
        .executableTarget(name: "Office", dependencies: [.product(name: "Flotilla", package: "flotilla")]),
        .executableTarget(
            name: "Stamps",
            dependencies: [
                .product(name: "FlotillaCoding", package: "flotilla"), .product(name: "NIOCore", package: "swift-nio"),
            ]),
        .executableTarget(
            name: "Hotel",
            dependencies: [
                .product(name: "FlotillaEmbedded", package: "flotilla"),
                .product(name: "FlotillaCoding", package: "flotilla"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
            ]),
        // Applications written for release 0.3, whose sources are copied from Tests/Released.
        .executableTarget(name: "Warehouse", dependencies: [.product(name: "Flotilla", package: "flotilla")]),
        .executableTarget(
            name: "Library",
            dependencies: [
                .product(name: "FlotillaEmbedded", package: "flotilla"),
                .product(name: "FlotillaFoundation", package: "flotilla"),
                .product(name: "Logging", package: "swift-log"),
            ]),
        // An application written for release 0.4, whose sources are copied from Tests/Released.
        .executableTarget(
            name: "Bakery",
            dependencies: [
                .product(name: "FlotillaEmbedded", package: "flotilla"),
                .product(name: "FlotillaFoundation", package: "flotilla"),
                .product(name: "FlotillaResult", package: "flotilla"),
                .product(name: "HashTreeCollections", package: "swift-collections"),
                .product(name: "Logging", package: "swift-log"),
            ]),
        // An application written for release 0.5, whose sources are copied from Tests/Released.
        .executableTarget(
            name: "Ferry",
            dependencies: [
                .product(name: "FlotillaTestKit", package: "flotilla"), .product(name: "Logging", package: "swift-log"),
            ]),
    ]
)
