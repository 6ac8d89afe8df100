import FlotillaKit

/// Samples of docs/build/client.md.
enum ClientPage {
    static func connect() async throws {
        let client = try await FlotillaClient.connect(to: "127.0.0.1:7401")
        let kv = try await client.create("kv", of: KeyValue.self)
        try await kv.put("greeting", "hello")
        print(try await kv.get("greeting")?.string ?? "nothing")
        await client.shutdown()
    }

    static func retry(_ visits: ClusterClient<CounterMachine>) async throws {
        do { try await visits.add(1) } catch let error as any FlotillaFailure {
            guard error.isRetryable, error.fate == .notApplied else { throw error }
            try await visits.add(1)
        }
    }
}
