import Flotilla
import TestSupport
import Testing

/// Runs the example programs from the documentation, and checks their output.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct ProgramTests {
    @Test func `the key-value example stores and reads text and JSON`() async throws {
        try await withNode("kv") { node, _ in
            var printed: [String] = []
            try await Programs.keys(of: node.endpoint) { printed.append($0) }
            #expect(printed == ["hello", "Anna", "user:anna", "nothing"])
        }
    }

    @Test func `the compare-and-set example rejects a put that is based on a stale read`() async throws {
        try await withNode("kv") { node, client in
            var printed: [String] = []
            try await Programs.stock(of: node.endpoint) { printed.append($0) }
            #expect(printed == ["9", "8", "somebody was faster"])
            #expect(try await client.keyValue("kv").get("stock")?.string == "8")
        }
    }

    @Test func `the counter example increments and reads a counter`() async throws {
        try await withNode { node, client in
            _ = try await client.create("visits", machine: "counter", of: Counter.self)
            try await Programs.visits(of: node.endpoint) { sum, value in #expect(sum == 1 && value == 1) }
        }
    }

    @Test func `the queue worker example processes and settles every message`() async throws {
        try await withNode { _, client in
            let mails = try await client.create("mails", machine: "queue", of: Queue.self)
            try await mails.enqueue("ben@example.com")
            let sent = Notes()
            let worker = Task { try await Programs.mails(client) { sent.add($0) } }
            try await eventually("both mails are sent and settled") {
                guard sent.all.count == 2, case .status(let status) = try await mails.query(.status) else {
                    return false
                }
                return status.ready + status.held + status.dead == 0
            }
            #expect(sent.all == ["ben@example.com", "anna@example.com"])
            worker.cancel()
            // Ignore the worker's result, because the cancellation can interrupt its last command and cause an error.
            _ = await worker.result
        }
    }

    @Test func `the lock example holds the lock during its closure, and releases it afterwards`() async throws {
        try await withNode("locks") { node, client in
            let notes = Notes()
            let locks = try client.locks("locks")
            try await Programs.nightly(of: node.endpoint) {
                let holder = try await locks.holder(of: "nightly")
                notes.add("\(holder?.waiting ?? -1) wait")
            }
            #expect(notes.all == ["0 wait"])
            #expect(try await locks.holder(of: "nightly") == nil)
        }
    }
}
