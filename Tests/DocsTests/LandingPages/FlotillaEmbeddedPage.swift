import FlotillaEmbedded

/// The example of FlotillaEmbedded.docc.
enum FlotillaEmbeddedPage {
    static func run() async throws {
        let store = try StoreService(in: "data")
        let running = Task { try await store.run() }  // or add `store` to your ServiceGroup
        try await store.waitUntilReady()
        try await store.keyValue.put("greeting", "hello")
        try await running.value
    }
}
