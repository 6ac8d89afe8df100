// swift-tools-version:6.2
import PackageDescription

let package = Package(
    name: "servers",
    platforms: [.macOS(.v15)],
    dependencies: [
        .package(url: "https://flotilla.example/flotilla.git", from: "1.0.0"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1"),
    ],
    targets: [
        .executableTarget(
            name: "Web",
            dependencies: [
                .product(name: "FlotillaEmbeddedKit", package: "flotilla"),
                .product(name: "Hummingbird", package: "hummingbird"),
            ])
    ]
)
