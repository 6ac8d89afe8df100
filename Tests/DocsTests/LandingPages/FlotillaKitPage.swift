import FlotillaKit

/// The example of FlotillaKit.docc.
enum FlotillaKitPage {
    static func run() async throws {
        let client = try await FlotillaClient.connect(to: "127.0.0.1:7401")
        let kv = try await client.create("kv", of: KeyValue.self)
        try await kv.put("greeting", "hello")
        print(try await kv.get("greeting")?.string ?? "nothing")
        await client.shutdown()
    }
}
