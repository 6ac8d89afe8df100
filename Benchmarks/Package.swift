// swift-tools-version:6.2
import PackageDescription

let swift: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
]

// The benchmarks are a separate package, so that users of the libraries do not build them.
let package = Package(
    name: "benchmarks",
    platforms: [.macOS(.v15)],
    dependencies: [
        .package(name: "flotilla", path: ".."),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
    ],
    targets: [
        .target(
            name: "Halls",
            dependencies: [
                .product(name: "FlotillaCoding", package: "flotilla"), .product(name: "NIOCore", package: "swift-nio"),
            ],
            path: "Halls", swiftSettings: swift),
        .executableTarget(
            name: "pieces",
            dependencies: [
                "Halls", .product(name: "FlotillaKernel", package: "flotilla"),
                .product(name: "NIOCore", package: "swift-nio"),
            ],
            path: "Sources", swiftSettings: swift),
        .target(
            name: "ThreeNodes",
            dependencies: [
                "Halls", .product(name: "FlotillaClient", package: "flotilla"),
                .product(name: "FlotillaNode", package: "flotilla"), .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "Logging", package: "swift-log"),
            ],
            path: "ThreeNodes", swiftSettings: swift),
        .executableTarget(
            name: "codecs",
            dependencies: ["Halls", "ThreeNodes", .product(name: "FlotillaClient", package: "flotilla")],
            path: "Codecs", swiftSettings: swift),
        .executableTarget(
            name: "neighbours",
            dependencies: [
                "ThreeNodes", .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "Flotilla", package: "flotilla"), .product(name: "FlotillaNode", package: "flotilla"),
            ],
            path: "Neighbours", swiftSettings: swift),
        .executableTarget(
            name: "workers",
            dependencies: [
                "ThreeNodes", .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "Flotilla", package: "flotilla"), .product(name: "FlotillaNode", package: "flotilla"),
            ],
            path: "Workers", swiftSettings: swift),
        .executableTarget(
            name: "trees",
            dependencies: [
                "ThreeNodes", .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "Flotilla", package: "flotilla"),
            ],
            path: "Trees", swiftSettings: swift),
        .executableTarget(
            name: "creation", dependencies: ["Halls", "ThreeNodes", .product(name: "Flotilla", package: "flotilla")],
            path: "Creation", swiftSettings: swift),
        .executableTarget(
            name: "states",
            dependencies: [
                "ThreeNodes", .product(name: "Flotilla", package: "flotilla"),
                .product(name: "FlotillaCoding", package: "flotilla"),
                .product(name: "HashTreeCollections", package: "swift-collections"),
            ], path: "States", swiftSettings: swift),
    ]
)
