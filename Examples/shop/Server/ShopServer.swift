import ArgumentParser
import FlotillaEmbeddedKit
import Hummingbird

/// One process of the shop: a node, two background services and a web server.
@main
struct ShopServer: AsyncParsableCommand {
    @Option(help: "The port for HTTP.") var port: Int
    @Option(help: "HOST:PORT of this process's node.") var at: String
    @Option(parsing: .upToNextOption, help: "HOST:PORT of all nodes.") var among: [String]
    @Option(help: "The directory for this process's data.") var data: String

    func run() async throws {
        let store = try StoreService(
            at: at, among: among, in: data, machines: .shipped(and: Shop.self), machineThreads: 8)
        var app = Application(router: routes(store), configuration: .init(address: .hostname(port: port)))
        // On SIGTERM, the web server stops first, and then these services stop in reverse order.
        app.addServices(store, Background(store: store, work: dispatch), Background(store: store, work: ship))
        app.beforeServerStarts { try await store.waitUntilReady() }
        try await app.runService()
    }
}
