import FlotillaMachine
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaMachines

@Suite struct QueueTests {
    /// A test harness that drives a queue, and records its deliveries, monitored sessions and timer.
    struct Rig {
        var queue = Queue()
        var index: LogIndex = .zero
        /// The deliveries to each session, in order.
        var sent: [SessionID: [Queue.Delivery]] = [:]
        var watched: Set<SessionID> = []
        var time = LeaderTime(nanosecondsSince1970: 1)
        /// The time at which the queue's timer fires, or `nil` if no timer is set.
        var timer: LeaderTime?

        init(_ change: (inout Queue.Settings) -> Void = { _ in }) throws {
            var settings = Queue.Settings()
            change(&settings)
            var bytes = ByteBuffer()
            settings.encode(into: &bytes)
            queue = try Queue(configuration: MachineConfiguration(cluster: try ClusterName("q"), settings: bytes))
        }

        @discardableResult
        mutating func run(_ command: Queue.Command, by session: UInt64? = nil) -> Queue.Reply {
            index = index.next
            let context = ApplyContext(
                index: index, term: 1, time: time, machineVersion: queue.version,
                session: session.map { SessionID($0) })
            var effects = Effects()
            let reply = queue.apply(command, at: context, effects: &effects)
            recordEffects(effects)
            return reply
        }

        /// Gives messages back with a delay, or with backoff, in a command that the queue's version decodes.
        @discardableResult
        mutating func retry(
            _ ids: [UInt64], after milliseconds: UInt64? = nil, by session: UInt64
        ) throws -> Queue.Reply {
            var reader = WireReader(
                encoded(milliseconds.map { Queue.Command.retryLater(ids, milliseconds: $0) } ?? .retry(ids)))
            return run(try Queue.readCommand(from: &reader, at: queue.version), by: session)
        }

        mutating func tell(_ event: MachineEvent) {
            index = index.next
            var effects = Effects()
            let context = ApplyContext(index: index, term: 1, time: time, machineVersion: queue.version)
            queue.handle(event, at: context, effects: &effects)
            recordEffects(effects)
        }

        /// Advances the time by `duration`, and fires the queue's timer for as long as it is due.
        mutating func pass(_ duration: Duration) {
            time = time.advanced(by: duration)
            while let due = timer, due <= time {
                timer = nil
                tell(.timeout("due"))
            }
        }

        mutating func lead() {
            var effects = Effects()
            queue.entered(.leader, effects: &effects)
            recordEffects(effects)
        }

        private mutating func recordEffects(_ effects: Effects) {
            for effect in effects.list {
                switch effect {
                case .send(let message):
                    let list = (try? Queue.Deliveries(wholePiece: message.bytes))?.list ?? []
                    sent[message.session, default: []] += list
                case .monitor(.session(let session)): watched.insert(session)
                case .demonitor(.session(let session)): watched.remove(session)
                case .timer(_, .at(let due)): timer = due
                case .timer(_, .never): timer = nil
                default: Issue.record("\(effect)")
                }
            }
        }

        mutating func enqueue(_ texts: String...) {
            for text in texts { run(.enqueue(ByteBuffer(string: text))) }
        }

        /// Returns the deliveries to a session, each formatted as its ID, body and delivery count, such as `1:ax2`.
        func got(_ session: UInt64) -> [String] {
            (sent[SessionID(session)] ?? []).map { "\($0.id):\(String(buffer: $0.body))x\($0.count)" }
        }

        var status: Queue.Status? {
            let answer = queue.answer(.status, at: QueryContext(index: index, term: 1, machineVersion: 0))
            guard case .status(var status) = answer else { return nil }
            status.limits = nil
            return status
        }

        func page(_ query: Queue.Query) -> [UInt64] {
            let answer = queue.answer(query, at: QueryContext(index: index, term: 1, machineVersion: 0))
            if case .messages(let messages) = answer { return messages.map(\.id) } else { return [] }
        }
    }

    @Test func `consumers receive messages round robin, up to their prefetch limit`() throws {
        var rig = try Rig()
        rig.enqueue("a", "b", "c", "d", "e")
        #expect(rig.run(.subscribe(prefetch: 2), by: 7) == .done(count: 1))
        #expect(rig.got(7) == ["1:ax1", "2:bx1"])
        rig.run(.subscribe(prefetch: 2), by: 8)
        #expect(rig.got(8) == ["3:cx1", "4:dx1"])
        #expect(rig.status == Queue.Status(ready: 1, held: 4, dead: 0, consumers: 2, bytes: 5))
        #expect(rig.run(.settle([1, 3, 99]), by: 7) == .done(count: 1), "what another holds is not settled")
        #expect(rig.got(7) == ["1:ax1", "2:bx1", "5:ex1"])
        rig.run(.settle([2, 5]), by: 7)
        rig.run(.settle([3, 4]), by: 8)
        rig.enqueue("f", "g", "h")
        #expect(rig.got(8).suffix(2) == ["6:fx1", "8:hx1"])
        #expect(rig.got(7).last == "7:gx1")
        #expect(rig.watched == [SessionID(7), SessionID(8)])
    }

    @Test func `a returned message is redelivered first and counts towards the delivery limit`() throws {
        var rig = try Rig { $0.deliveriesMax = 2 }
        rig.enqueue("a", "b")
        rig.run(.subscribe(prefetch: 1), by: 7)
        #expect(rig.run(.giveBack([1, 2]), by: 7) == .done(count: 1))
        #expect(rig.got(7) == ["1:ax1", "1:ax2"])
        rig.run(.giveBack([1]), by: 7)
        #expect(rig.got(7).last == "2:bx1", "it was delivered twice, and is a dead letter")
        #expect(rig.page(.dead(after: 0, limit: 10)) == [1])
        #expect(rig.run(.settle([1]), by: 7) == .done(count: 0))
        #expect(rig.run(.revive([1, 2])) == .done(count: 1))
        rig.run(.settle([2]), by: 7)
        #expect(rig.got(7).last == "1:ax3", "the count goes on")
        rig.run(.reject([1]), by: 7)
        #expect(rig.run(.drop([1, 5])) == .done(count: 1))
        #expect(rig.status == Queue.Status(ready: 0, held: 0, dead: 0, consumers: 1, bytes: 0))
    }

    @Test func `the messages of a closed consumer are redelivered to other consumers in order`() throws {
        var rig = try Rig()
        rig.run(.subscribe(prefetch: 3), by: 7)
        rig.enqueue("a", "b", "c", "d")
        rig.run(.subscribe(prefetch: 10), by: 8)
        #expect(rig.got(8) == ["4:dx1"])
        rig.run(.settle([2]), by: 7)
        rig.tell(.down(SessionID(7), .ended))
        #expect(rig.got(8) == ["4:dx1", "1:ax2", "3:cx2"])
        rig.tell(.down(SessionID(99), .unknown))
        #expect(rig.run(.unsubscribe, by: 8) == .done(count: 1))
        #expect(rig.page(.ready(after: 0, limit: 10)) == [1, 3, 4])
        #expect(rig.page(.ready(after: 1, limit: 1)) == [3])
        #expect(rig.watched == [SessionID(7)])
        // No consumer holds message 3, so any client may settle it.
        #expect(rig.run(.settle([3])) == .done(count: 1))
    }

    @Test func `a new leader and a resume command both resend the messages that a consumer holds`() throws {
        var rig = try Rig()
        rig.run(.subscribe(prefetch: 2), by: 7)
        rig.enqueue("a", "b", "c")
        rig.watched = []
        rig.lead()
        #expect(rig.watched == [SessionID(7)])
        #expect(rig.got(7) == ["1:ax1", "2:bx1", "1:ax1", "2:bx1"])
        #expect(rig.run(.resume, by: 7) == .done(count: 2))
        #expect(rig.got(7).count == 6)
    }

    @Test func `a message with a recently used deduplication key is not enqueued again`() throws {
        var rig = try Rig()
        let key = ByteBuffer(string: "order 5")
        #expect(rig.run(.enqueue(ByteBuffer(string: "a"), key: key)) == .enqueued(id: 1, isNew: true))
        #expect(rig.run(.enqueue(ByteBuffer(string: "b"), key: key)) == .enqueued(id: 1, isNew: false))
        rig.run(.settle([1]))
        #expect(rig.run(.enqueue(ByteBuffer(string: "c"), key: key)) == .enqueued(id: 1, isNew: false))
        for number in 0..<Queue.Settings.keysKept {
            rig.run(.enqueue(ByteBuffer(), key: ByteBuffer(integer: number)))
        }
        let last = UInt64(Queue.Settings.keysKept) + 2
        #expect(rig.run(.enqueue(ByteBuffer(), key: key)) == .enqueued(id: last, isNew: true), "it is forgotten by now")
    }

    @Test func `a full queue rejects messages, and consumer commands require a session`() throws {
        var rig = try Rig {
            $0.messagesMax = 2
            $0.bytesMax = 10
        }
        #expect(rig.run(.enqueue(ByteBuffer(repeating: 1, count: 11))) == .full)
        rig.enqueue("a", "b")
        #expect(rig.run(.enqueue(ByteBuffer(string: "c"))) == .full)
        for value in [
            NamedValue("queue_refused_messages_total", 2), NamedValue("queue_messages_max", 2),
            NamedValue("queue_bytes", 2), NamedValue("queue_bytes_max", 10),
        ] { #expect(rig.queue.overview.contains(value)) }
        for command in [.subscribe(prefetch: 1), .unsubscribe, .resume] as [Queue.Command] {
            #expect(rig.run(command) == .noSession)
        }
        var zero = ByteBuffer()
        var settings = Queue.Settings()
        settings.deliveriesMax = 0
        settings.encode(into: &zero)
        #expect(throws: WireError.self) {
            _ = try Queue(configuration: MachineConfiguration(cluster: try ClusterName("q"), settings: zero))
        }
    }

    @Test(arguments: seeds(quick: 4, full: 10), [0, 1, 3] as [MachineVersion])
    func `random commands and restores keep each message in exactly one state`(
        seed: UInt64, version: MachineVersion
    ) throws {
        var draws = Draws(state: seed)
        var rig = try Rig { $0.deliveriesMax = 3 }
        if version > 0 { rig.tell(.versionChanged(from: 0, to: version)) }
        var settled: Set<UInt64> = []
        for step in 0..<2_000 {
            let session = UInt64.random(in: 1...4, using: &draws)
            let some = (0..<3).map { _ in UInt64.random(in: 1...max(1, rig.queue.lastID), using: &draws) }
            if version > 0 {
                rig.pass(.milliseconds(1))
                switch Int.random(in: 0..<10, using: &draws) {
                case 0:
                    rig.run(.enqueueLater(ByteBuffer(integer: step), milliseconds: .random(in: 0...99, using: &draws)))
                case 1: rig.run(.consume(prefetch: 4, working: .random(in: 0...3, using: &draws)), by: session)
                case 2: rig.run(.leave(working: .random(in: 0...3, using: &draws)), by: session)
                case 3 where version >= 3:
                    let held = rig.queue.consumers.compactMap(\.held.first)
                    let fixed = UInt64.random(in: 0...99, using: &draws)
                    try rig.retry(held + some, after: Bool.random(using: &draws) ? nil : fixed, by: session)
                default: break
                }
            }
            switch Int.random(in: 0..<20, using: &draws) {
            case 0..<8: rig.enqueue("m\(step)")
            case 8..<10: rig.run(.subscribe(prefetch: .random(in: 1...5, using: &draws)), by: session)
            case 10: rig.tell(.down(SessionID(session), .ended))
            case 11: rig.run(.giveBack(some), by: session)
            case 12: rig.run(.reject(some), by: session)
            case 13: rig.run(.revive(some))
            case 14: rig.lead()
            default:
                let before = Set(rig.queue.entries.all.keys)
                rig.run(.settle(some), by: session)
                settled.formUnion(before.subtracting(rig.queue.entries.all.keys))
            }
            check(rig.queue, settled, step)
            if step % 100 == 99 {
                rig.queue = try restored(rig.queue)
                rig.queue.version = version
            }
        }
        #expect(!settled.isEmpty && !rig.queue.entries.isEmpty)
    }

    private func check(_ queue: Queue, _ settled: Set<UInt64>, _ step: Int) {
        let held = queue.consumers.flatMap(\.held)
        let all = held + queue.ready + queue.dead + queue.delayed.map(\.id)
        #expect(queue.delayed.elementsEqual(queue.delayed.sorted()) && queue.delayed.count == queue.dueTimes.count)
        let (distinct, entries) = (Set(all), queue.entries.all)
        #expect(distinct.count == all.count && distinct == Set(entries.keys), "step \(step)")
        #expect(Array(queue.ready) == queue.ready.sorted() && Array(queue.dead) == queue.dead.sorted())
        #expect(queue.consumers.allSatisfy { $0.held.count <= 5 })
        #expect(
            queue.consumers.allSatisfy { consumer in
                consumer.held.allSatisfy { queue.entries[$0]?.holder == consumer.session }
            })
        #expect(queue.bytes == entries.values.reduce(0) { $0 + $1.body.count })
        #expect(settled.isDisjoint(with: all), "what was settled never comes back")
        let isIdle = queue.consumers.allSatisfy { $0.held.count >= $0.prefetch }
        #expect(queue.ready.isEmpty || isIdle, "nothing waits while somebody could take it, step \(step)")
    }

    private func restored(_ queue: Queue) throws -> Queue {
        let snapshot = try #require(queue.snapshot())
        var pieces: [ByteBuffer] = []
        while let piece = try snapshot.next() { pieces.append(piece) }
        var settings = ByteBuffer()
        queue.settings.encode(into: &settings)
        var copy = try Queue(configuration: MachineConfiguration(cluster: try ClusterName("q"), settings: settings))
        for piece in pieces { try copy.restore(piece) }
        try copy.finishRestore()
        var again: [ByteBuffer] = []
        let second = try #require(copy.snapshot())
        while let piece = try second.next() { again.append(piece) }
        #expect(again == pieces)
        return copy
    }

    @Test func `truncated, repeated or inconsistent snapshot chunks are rejected`() throws {
        var rig = try Rig()
        rig.enqueue("a", "b")
        rig.run(.subscribe(prefetch: 1), by: 7)
        let snapshot = try #require(rig.queue.snapshot())
        var pieces: [ByteBuffer] = []
        while let piece = try snapshot.next() { pieces.append(piece) }
        #expect(pieces.count == 2)
        var twice = Queue()
        try twice.restore(pieces[0])
        #expect(throws: WireError.self) { try twice.restore(pieces[0]) }
        for piece in pieces {
            for length in 0..<piece.readableBytes {
                var cut = Queue()
                let part = try #require(piece.getSlice(at: 0, length: length))
                #expect(throws: WireError.self) { try cut.restore(part) }
            }
        }
        var stranger = Queue()
        try stranger.restore(pieces[0])
        var held = pieces[1]
        held.setInteger(99 as UInt64, at: 5 + 8 + 4 + 4 + 1, endianness: .little)
        #expect(throws: WireError.self, "its holder is no consumer") { try stranger.restore(held) }
        var backwards = Queue()
        try backwards.restore(pieces[0])
        try backwards.restore(pieces[1])
        #expect(throws: WireError.self) { try backwards.restore(pieces[1]) }
    }

    /// Returns the snapshot chunks of a queue with one message, which a consumer holds.
    private func pieces() throws -> [ByteBuffer] {
        var rig = try Rig()
        rig.enqueue("a")
        rig.run(.subscribe(prefetch: 1), by: 7)
        let snapshot = try #require(rig.queue.snapshot())
        var pieces: [ByteBuffer] = []
        while let piece = try snapshot.next() { pieces.append(piece) }
        return pieces
    }

    @Test func `a snapshot with an out-of-range message ID, prefetch or delivery count is rejected`() throws {
        func queue(lastID: UInt64 = 1, prefetch: UInt32 = 1, deliveries: UInt32 = 1) throws -> Queue {
            var pieces = try pieces()
            pieces[0].setInteger(lastID, at: 1, endianness: .little)
            pieces[0].setInteger(prefetch, at: 1 + 8 + 4 + 4 + 8, endianness: .little)
            // Set the delivery count and the exempt count to the same value, so that the message stays below the
            // delivery limit.
            pieces[1].setInteger(deliveries, at: 1 + 4 + 8, endianness: .little)
            pieces[1].setInteger(deliveries, at: 1 + 4 + 8 + 4, endianness: .little)
            var queue = Queue()
            for piece in pieces { try queue.restore(piece) }
            return queue
        }
        for lastID in [Limits.position + 1, 1 << 63, .max] {
            #expect(throws: WireError.self) { try queue(lastID: lastID) }
        }
        for prefetch in [0, 4_097, .max] as [UInt32] {
            #expect(throws: WireError.self) { try queue(prefetch: prefetch) }
        }
        #expect(throws: WireError.self) { try queue(deliveries: .max) }
        var rig = try Rig()
        rig.queue = try queue(lastID: Limits.position, deliveries: .max - 1)
        #expect(rig.run(.enqueue(ByteBuffer(string: "b"))) == .enqueued(id: Limits.position + 1, isNew: true))
        // The delivery count saturates at its maximum, and the message is still redelivered.
        for _ in 0..<3 {
            #expect(rig.run(.giveBack([1]), by: 7) == .done(count: 1))
            #expect(rig.queue.entries[1]?.deliveries == .max - 1 && rig.queue.entries[1]?.holder != nil)
        }
    }

    @Test func `listing messages after the highest possible ID returns an empty page`() throws {
        var rig = try Rig()
        rig.enqueue("a")
        let context = QueryContext(index: 1, term: 1, machineVersion: 0)
        #expect(rig.queue.answer(.ready(after: .max, limit: 9), at: context) == .messages([]))
    }

    @Test func `all queue commands, replies, queries and answers round-trip`() throws {
        let ids: [UInt64] = [1, 5]
        let commands: [Queue.Command] = [
            .enqueue(ByteBuffer(string: "a")), .enqueue(ByteBuffer(), key: ByteBuffer(string: "k")),
            .subscribe(prefetch: 3), .unsubscribe, .settle(ids), .giveBack(ids), .reject(ids), .resume, .revive(ids),
            .drop([]), .enqueueLater(ByteBuffer(string: "a"), key: ByteBuffer(string: "k"), milliseconds: 5),
            .consume(prefetch: 3, working: 2), .leave(working: 0),
            .changeLimits(Queue.LimitChanges(deliveriesMax: 5, bytesMax: 7)), .retry(ids),
            .retryLater(ids, milliseconds: 9),
        ]
        for command in commands { #expect(try roundTrip(command) == command) }
        for reply in [.enqueued(id: 4, isNew: true), .done(count: 2), .full, .noSession] as [Queue.Reply] {
            #expect(try roundTrip(reply) == reply)
        }
        for query in [.status, .ready(after: 3, limit: 4), .dead(after: 0, limit: 1)] as [Queue.Query] {
            #expect(try roundTrip(query) == query)
        }
        let answers: [Queue.Answer] = [
            .status(
                Queue.Status(ready: 1, held: 2, dead: 3, consumers: 4, bytes: 5, delayed: 6, limits: Queue.Settings())),
            .messages([Queue.Delivery(id: 1, count: 2, body: ByteBuffer(string: "a"))]),
        ]
        for answer in answers { #expect(try roundTrip(answer) == answer) }
        for tag in [0, 10, 255] as [UInt8] {
            let bytes = ByteBuffer(bytes: [tag])
            #expect(throws: WireError.self) { try Queue.Command(wholePiece: bytes) }
            #expect(throws: WireError.self) { try Queue.Reply(wholePiece: bytes) }
            #expect(throws: WireError.self) { try Queue.Query(wholePiece: bytes) }
            #expect(throws: WireError.self) { try Queue.Answer(wholePiece: bytes) }
        }
    }

    private func roundTrip<Value: WireCodable>(_ value: Value) throws -> Value {
        var buffer = ByteBuffer()
        value.encode(into: &buffer)
        return try Value(wholePiece: buffer)
    }

    /// A seeded random number generator, which makes failures reproducible.
    private struct Draws: RandomNumberGenerator {
        var state: UInt64
        mutating func next() -> UInt64 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return state ^ (state >> 29)
        }
    }
}

extension Queue.Entries {
    var all: [UInt64: Queue.Entry] {
        var all: [UInt64: Queue.Entry] = [:]
        visit(from: 0) { id, entry in
            all[id] = entry
            return true
        }
        return all
    }
}
