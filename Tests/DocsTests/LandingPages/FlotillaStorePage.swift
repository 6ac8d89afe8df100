import FlotillaClient
import FlotillaStore

/// The example of FlotillaStore.docc.
enum FlotillaStorePage {
    static func run() async throws {
        let node = try await StoreNode.start(in: "data")
        print(try await node.store.members())
        try await node.stop()
    }
}
