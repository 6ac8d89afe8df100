import FlotillaTestKit
import Foundation
import Testing

@testable import TestSupport

/// The two ways in which docs/build/client.md repeats a command after an unknown outcome.
@Suite(.timeLimit(.minutes(1)), .realTime) struct RetryTests {
    private func deposit(into wallet: ClusterClient<Wallet>) async throws -> Int {
        let command = Wallet.Command.deposit(amount: 10, requestID: UUID().uuidString)
        while true {
            do {
                return try await wallet.process(command).reply
            } catch let error as any FlotillaFailure where error.isRetryable {
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    @Test func `a repeated request gets the first reply, even in a new session on a new leader`() throws {
        let wallet = try TestCluster(of: Wallet.self)
        let first = Wallet.Command.deposit(amount: 10, requestID: "first")
        let (oldSession, newSession) = (try wallet.openSession(), try wallet.openSession())
        #expect(try wallet.process(first, in: oldSession) == 10)
        #expect(try wallet.process(.deposit(amount: 5, requestID: "second")) == 15)
        try wallet.takeSnapshot()
        wallet.stop(try wallet.leader)
        #expect(try wallet.process(first, in: newSession) == 10)
        #expect(try wallet.query(Nothing()) == 15)
    }

    @Test func `each call of the retry loop makes one deposit`() async throws {
        let directory = NSTemporaryDirectory() + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let store = try StoreService(in: directory, of: Wallet.self)
        try await withThrowingTaskGroup { group in
            group.addTask { try await store.run() }
            try await store.waitUntilReady()
            let first = try await deposit(into: store.cluster(of: Wallet.self))
            let second = try await deposit(into: store.cluster(of: Wallet.self))
            #expect(first == 10 && second == 20)
            group.cancelAll()
        }
    }

    @Test func `a repeated conditional put stores nothing`() async throws {
        let directory = NSTemporaryDirectory() + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let store = try StoreService(in: directory)
        try await withThrowingTaskGroup { group in
            group.addTask { try await store.run() }
            try await store.waitUntilReady()
            let kv = store.keyValue
            try await kv.put("stock", "10")
            let seen = try await kv.get("stock")
            let first = try await kv.put("stock", "9", ifUnchanged: seen)
            let second = try await kv.put("stock", "9", ifUnchanged: seen)
            #expect([first, second] == [true, false])
            group.cancelAll()
        }
    }
}
