// Import only `Flotilla`, to check that an application needs no other import.
import Flotilla

/// The introductory example programs. The pages in docs/ quote parts of them, and `Tests/scripts/check-docs` checks
/// that the quotes match.
enum Programs {
    struct User: Codable {
        var name: String
    }

    /// This example connects to the nodes that `make cluster` starts, so no test runs it. The `keys` example covers the
    /// same calls.
    static func greeting() async throws {
        let client = try await FlotillaClient.connect(to: "127.0.0.1:7401")
        let kv = try await client.create("kv", of: KeyValue.self)
        try await kv.put("greeting", "hello")
        print(try await kv.get("greeting")?.string ?? "nothing")
        await client.shutdown()
    }

    static func keys(of endpoint: String, print: (String) -> Void) async throws {
        let client = try await FlotillaClient.connect(to: endpoint)
        let kv = try client.keyValue("kv")
        try await kv.put("greeting", "hello")
        print(try await kv.get("greeting")?.string ?? "nothing")
        try await kv.put("user:anna", json: User(name: "Anna"))
        let anna = try await kv.get("user:anna")?.json(User.self)
        print(anna?.name ?? "nobody")
        for try await item in kv.list(prefix: "user:") { print(item.key.string) }
        try await kv.delete("greeting")
        print(try await kv.get("greeting")?.string ?? "nothing")
        await client.shutdown()
    }

    static func stock(of endpoint: String, print: (String) -> Void) async throws {
        let client = try await FlotillaClient.connect(to: endpoint)
        let kv = try client.keyValue("kv")
        let left = try await kv.update("stock") { item in String((Int(item?.string ?? "") ?? 10) - 1) }
        print(left)
        let seen = try await kv.get("stock")
        for next in ["8", "7"] {
            let isStored = try await kv.put("stock", next, ifUnchanged: seen)
            print(isStored ? next : "somebody was faster")
        }
        await client.shutdown()
    }

    static func visits(of endpoint: String, print: (Int, Int) -> Void) async throws {
        let client = try await FlotillaClient.connect(to: endpoint)
        let visits = try await client.create("visits", of: Counter.self)
        print(try await visits.add(1), try await visits.value())
        await client.shutdown()
    }

    /// Enqueues one mail, and then processes mails from the queue until the task is cancelled.
    static func mails(_ client: FlotillaClient, send: (String) async throws -> Void) async throws {
        let mails = try client.queue("mails")
        try await mails.enqueue("anna@example.com")
        for try await mail in mails.jobs(prefetch: 4) {
            try await send(mail.string)
            try await mail.settle()
        }
    }

    static func nightly(of endpoint: String, cleanUp: @escaping @Sendable () async throws -> Void) async throws {
        let client = try await FlotillaClient.connect(to: endpoint)
        let locks = try client.locks("locks")
        try await locks.withLock("nightly") { _ in try await cleanUp() }
        await client.shutdown()
    }
}
