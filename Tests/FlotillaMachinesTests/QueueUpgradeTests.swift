import FlotillaMachine
import FlotillaMachines
import FlotillaTesting
import FlotillaWire
import NIOCore
import Testing

/// Tests a rolling upgrade of a queue, in which the members receive new code one at a time.
@Suite struct QueueUpgradeTests {
    /// A wrapper that limits `Queue` to state machine version 0, to simulate an old release.
    private struct FirstQueue: StateMachine {
        typealias Message = Queue.Deliveries
        static var hasComparableSnapshots: Bool { true }
        static var cachedFields: Set<String> { Queue.cachedFields }
        private var queue: Queue
        init(configuration: MachineConfiguration) throws { queue = try Queue(configuration: configuration) }
        static func readCommand(
            from reader: inout WireReader, at version: MachineVersion
        ) throws(WireError) -> Queue.Command { try Queue.readCommand(from: &reader, at: version) }
        mutating func apply(
            _ command: Queue.Command, at context: ApplyContext, effects: inout Effects
        ) -> Queue.Reply { queue.apply(command, at: context, effects: &effects) }
        mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
            queue.handle(event, at: context, effects: &effects)
        }
        func entered(_ role: MachineRole, effects: inout Effects) { queue.entered(role, effects: &effects) }
        func answer(_ query: Queue.Query, at context: QueryContext) -> Queue.Answer {
            queue.answer(query, at: context)
        }
        func snapshot() -> StateSnapshot? { queue.snapshot() }
        mutating func restore(_ piece: ByteBuffer) throws(WireError) { try queue.restore(piece) }
        mutating func finishRestore() throws(WireError) { try queue.finishRestore() }
    }

    private func status(_ queue: TestCluster<FirstQueue>) throws -> Queue.Status {
        try queue.advance(by: .seconds(1))
        let answers = try queue.members.map { try queue.query(.status, consistency: .local, of: $0) }
        #expect(answers.allSatisfy { $0 == answers[0] }, "the members differ")
        guard case .status(let status) = answers[0] else { throw FlotillaError(.malformed, "no status") }
        return status
    }

    /// With 3 messages, the upgraded members replay the old log. With 80, they also load an old snapshot.
    @Test(arguments: [3, 80]) func `a rolling upgrade keeps all messages and enables new commands`(
        count: Int
    ) throws {
        let queue = try TestCluster(of: FirstQueue.self)
        let later = Queue.Command.enqueueLater(ByteBuffer(string: "later"), milliseconds: 60_000)
        let worker = try queue.openSession()
        // Use large messages, so that a few dozen of them trigger a snapshot.
        var bodies = (1...count).map { ByteBuffer(repeating: UInt8($0), count: 1_500) }
        for body in bodies { try queue.process(.enqueue(body)) }
        #expect(try queue.process(.consume(prefetch: 2, working: 1), in: worker) == .done(count: 1))
        // The session `worker` keeps holding messages 1 and 2. The session `taker` settles the other messages one at a
        // time.
        let taker = try queue.openSession()
        #expect(try queue.process(.subscribe(prefetch: 1), in: taker) == .done(count: 1))
        var received: [Queue.Delivery] = []
        var next = 3
        func passMessage() throws {
            let body = ByteBuffer(string: "message \(bodies.count + 1)")
            bodies.append(body)
            #expect(try queue.process(.enqueue(body)) == .enqueued(id: UInt64(bodies.count), isNew: true))
            // Request the delivery again and ignore duplicates, because a leader change can lose or repeat a delivery.
            #expect(try queue.process(.resume, in: taker) == .done(count: 1))
            let fresh = try queue.takeMessages(to: taker).flatMap(\.list).filter { !received.contains($0) }
            let due = Queue.Delivery(id: UInt64(next), count: 1, body: bodies[next - 1])
            #expect(!fresh.isEmpty && fresh.allSatisfy { $0 == due }, "message \(next) comes, and no other")
            #expect(try queue.process(.settle([due.id]), in: taker) == .done(count: 1))
            received.append(due)
            next += 1
        }
        func passMessagesForThreeSeconds() throws {
            for _ in 1...3 {
                try passMessage()
                try queue.advance(by: .seconds(1))
            }
        }
        for member in queue.members {
            #expect(throws: FlotillaError.self) { try queue.process(later) }
            queue.stop(member)
            try passMessage()
            queue.install(Queue.self, on: member)
            queue.start(member)
            try passMessagesForThreeSeconds()
        }
        try passMessagesForThreeSeconds()
        #expect(try queue.process(later) == .enqueued(id: UInt64(bodies.count + 1), isNew: true))
        #expect(try queue.process(.leave(working: 0), in: taker) == .done(count: 1))
        guard case .messages(let waiting) = try queue.query(.ready(after: 0, limit: 1_000)) else {
            throw FlotillaError(.malformed, "no messages")
        }
        let unsettled = Array(bodies.dropFirst(next - 1))
        #expect(waiting.map(\.body) == unsettled)
        #expect(try status(queue).delayed == 1)
        #expect(try queue.process(.changeLimits(Queue.LimitChanges(deliveriesMax: 1))) == .done(count: 1))
        // Both of the worker's messages become dead letters, because version 0 ignored `working` when the worker
        // subscribed.
        try queue.endSession(worker)
        #expect(try status(queue).dead == 2)
        let second = try queue.openSession()
        #expect(try queue.process(.consume(prefetch: 2, working: 0), in: second) == .done(count: 1))
        try queue.endSession(second)
        #expect(try status(queue).dead == 2)
        try queue.advance(by: .seconds(60))
        let end = try status(queue)
        #expect(end.delayed == 0 && end.ready == count - 1)
    }
}
