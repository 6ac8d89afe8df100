import Flotilla
import Foundation
import TestSupport
import Testing

@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct QueueTakeTests {
    @Test func `a take returns bodies of several pages, and their receipts hide and remove them`() async throws {
        try await withNode { _, client in
            let queue = try await client.create("mails", of: Queue.self)
            #expect(try await queue.limits() == Queue.Settings())
            let bodies = ["a", "b", "c"].map { String(repeating: $0, count: 700_000) }
            for body in bodies { try await queue.enqueue(body, group: "g", attributes: ["kind": "mail"]) }
            let taken = try await queue.take(10, for: .seconds(3_600))
            #expect(taken.map(\.string) == bodies)
            #expect(taken.allSatisfy { $0.group == "g" && $0.attributes == ["kind": "mail"] && $0.enqueuedAt != nil })
            #expect(try await queue.hide(taken[0].receipt, for: .zero) == .done)
            #expect(try await queue.remove(taken[0].receipt) == .outdated)
            #expect(try await queue.remove(taken[1].receipt) == .done)
            #expect(try await queue.remove(id: taken[1].id) == .gone)
            #expect(try await queue.heldMessages().reduce([]) { $0 + [$1.id] } == [3])
            #expect(try await queue.purge() == 2)
        }
    }

    @Test func `a waiting take writes nothing while it waits, and returns a message that becomes ready`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            #expect(try await queue.take(for: .seconds(60), waiting: .milliseconds(50)).isEmpty)
            try await queue.enqueue("later", delay: .milliseconds(1_500))
            let before = try await queue.ask(.status).index
            #expect(try await queue.take(for: .seconds(60), waiting: .seconds(100)).map(\.string) == ["later"])
            #expect(try await queue.ask(.status).index - before <= 4)
        }
    }

    @Test func `invalid arguments are rejected`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            let label = String(repeating: "x", count: 70_000)
            #expect(await failure { _ = try await queue.take(0, for: .zero) }?.code == .invalidArgument)
            #expect(await failure { try await queue.enqueue("a", group: "") }?.code == .invalidArgument)
            #expect(await failure { try await queue.changeOptions(maximumAge: .seconds(-1)) }?.code == .invalidArgument)
            #expect(await failure { try await queue.changeOptions(labels: ["a": label]) }?.code == .invalidArgument)
        }
    }
}
