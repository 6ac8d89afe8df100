import Flotilla
import FlotillaMachines
import NIOCore

/// The calls of `queue` and `locks`.
extension CallLoad {
    private static let all = "queue.enqueue, all messages"

    func useQueue() async throws {
        let queue = try await client.create("queue", of: Queue.self)
        try await linear(Self.all, like: "kv.put, all keys") {
            try await forAll { _ in try await queue.enqueue(Self.value) }
        }
        try await linear("queue.readyMessages", like: "kv.list") { try await read(queue.readyMessages()) }
        try await constant("queue.enqueue") { _ in try await queue.enqueue(Self.value) }
        try await constant("queue.enqueue(key:)") { try await queue.enqueue(Self.value, key: "\($0)") }
        try await constant("queue.enqueue(delay:)") { _ in try await queue.enqueue(Self.value, delay: .seconds(600)) }
        try await constant("queue.enqueue(group:)") { try await queue.enqueue(Self.value, group: "\($0 % 5)") }
        var held: [QueueMessage] = []
        try await constant("queue.take") { _ in held += try await queue.take(2, for: .seconds(600)) }
        try await constant("queue.hide") { try await queue.hide(held[$0].receipt, for: .seconds(900)) }
        try await constant("queue.heldMessages") { _ in try await read(queue.heldMessages()) }
        try await constant("queue.delayedMessages") { _ in try await read(queue.delayedMessages()) }
        try await constant("queue.remove") { try await queue.remove(held[$0].receipt) }
        try await constant("queue.remove(id:)") { try await queue.remove(id: UInt64(size / 2 + $0)) }
        try await constant("queue.limits") { _ in try await queue.limits() }
        try await constant("queue.options") { _ in try await queue.options() }
        try await consume(queue)
        try await linear("queue.purge", like: Self.all) { try await queue.purge() }
        let batch = [Queue.Submission](repeating: Queue.Submission(ByteBuffer(string: Self.value)), count: 250)
        try await linear("queue.enqueue(all:)", like: Self.all) {
            for _ in 0..<size / batch.count { _ = try await queue.enqueue(all: batch) }
        }
    }

    private func consume(_ queue: ClusterClient<Queue>) async throws {
        var jobs = queue.jobs().makeAsyncIterator()
        try await constant("job.settle") { _ in try await jobs.next()?.settle() }
        try await constant("job.giveBack(after:)") { _ in try await jobs.next()?.giveBack(after: .seconds(600)) }
        try await constant("job.reject") { _ in try await jobs.next()?.reject() }
        var dead: [UInt64] = []
        try await constant("queue.deadLetters") { _ in dead = try await queue.deadLetters().reduce([]) { $0 + [$1.id] }
        }
        try await constant("queue.requeueDeadLetters") { try await queue.requeueDeadLetters([dead[$0]]) }
        try await linear("queue.work, half of the messages", like: Self.all) {
            let (done, finish) = AsyncStream<Void>.makeStream()
            try await withThrowingTaskGroup { group in
                group.addTask { try await queue.work(concurrency: 100) { _ in finish.yield() } }
                try await read(done, count: size / 2)
                group.cancelAll()
            }
        }
    }

    func useLocks() async throws {
        let locks = try await client.create("locks", of: Locks.self)
        let (held, hold) = AsyncStream<Void>.makeStream()
        try await withThrowingTaskGroup { group in
            for number in 0..<size / 10 {
                group.addTask {
                    try await locks.withLock("held-\(number)") { _ in
                        hold.yield()
                        // Hold the lock until the group is cancelled.
                        try await Task.sleep(for: .seconds(3_600))
                    }
                }
            }
            try await read(held, count: size / 10)
            try await constant("locks.withLock", like: "kv.update") { try await locks.withLock("free-\($0)") { _ in } }
            try await constant("locks.lead", like: "kv.update") { try await locks.lead("election-\($0)") { _ in } }
            try await constant("locks.holder") { try await locks.holder(of: "held-\($0)") }
            group.cancelAll()
        }
    }
}
