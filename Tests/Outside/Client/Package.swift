// swift-tools-version:6.2
import PackageDescription

let flotilla = Target.Dependency.product(name: "FlotillaKit", package: "flotilla")

let package = Package(
    name: "client",
    platforms: [.macOS(.v15)],
    dependencies: [.package(url: "https://flotilla.example/flotilla.git", from: "1.0.0", traits: [])],
    targets: [
        .executableTarget(name: "Keys", dependencies: [flotilla]),
        .executableTarget(name: "Stock", dependencies: [flotilla]),
        .executableTarget(name: "Visits", dependencies: [flotilla]),
        .executableTarget(name: "Mails", dependencies: [flotilla]),
        .target(name: "Hall", dependencies: [flotilla]),
        // Depend on a smaller product than `FlotillaKit`, because Tests/scripts/outside-test also builds this target
        // with the slow `swiftbuild` build system.
        .target(name: "Commands", dependencies: [.product(name: "FlotillaCoding", package: "flotilla")]),
        .testTarget(
            name: "HallTests", dependencies: ["Hall", .product(name: "FlotillaTestKit", package: "flotilla")]),
    ]
)
