import FlotillaEmbeddedKit
import ServiceLifecycle

/// The worker of docs/build/embedding.md.
struct Mailer: Service {
    let store: StoreService

    func run() async throws {
        guard try await store.waitUntilReady() else { return }
        let mails = try await store.client.create("mails", of: Queue.self, lease: .seconds(10))
        try await mails.work(concurrency: 4) { mail in print("sending \(mail.string)") }
    }
}

/// The election of docs/build/embedding.md.
struct Janitor: Service {
    let store: StoreService

    func run() async throws {
        guard try await store.waitUntilReady() else { return }
        let locks = try await store.client.create("locks", of: Locks.self, lease: .seconds(5))
        try await locks.lead("janitor") { _ in
            while true {
                print("cleaning up")
                try await Task.sleep(for: .seconds(60))
            }
        }
    }
}
