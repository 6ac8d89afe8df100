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
        /// The names of the timers that were set for a duration.
        var pauses: [String] = []
        /// The commands that compaction has kept.
        var log: [LogIndex: ByteBuffer] = [:]

        /// Creates a queue of the newest version.
        static func newest(_ change: (inout Queue.Settings) -> Void = { _ in }) throws -> Rig {
            var rig = try Rig(change)
            rig.tell(.versionChanged(from: 0, to: Queue.versions.upperBound))
            return rig
        }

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
            log[index] = encoded(command)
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
            let version = if case .versionChanged(_, let next) = event { next } else { queue.version }
            let context = ApplyContext(index: index, term: 1, time: time, machineVersion: version)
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
                case .timer(let name, .after): pauses.append(name)
                case .readLog(let reading):
                    var further = Effects()
                    reading.then(commands(at: reading.indexes), &further)
                    recordEffects(further)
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

        func page(_ query: Queue.Query) -> [UInt64] { messages(query)?.map(\.id) ?? [] }

        /// Returns the messages of a query as a client decodes them, or `nil` if the query must be repeated.
        func messages(_ query: Queue.Query) -> [Queue.Delivery]? {
            let answer: Queue.Answer? =
                switch queue.lookUp(query, at: QueryContext(index: index, term: 1, machineVersion: queue.version)) {
                case .answer(let answer): answer
                case .read(let indexes, let then): then(commands(at: indexes))
                }
            guard let answer, case .messages(let messages)? = try? Queue.Answer(wholePiece: encoded(answer)) else {
                return nil
            }
            return messages
        }

        private func commands(at indexes: [LogIndex]) -> ReadEntries {
            ReadEntries(of: indexes, payloads: indexes.map { log[$0] })
        }

        /// Replaces the queue with its restored snapshot, and discards the commands that the snapshot does not need.
        mutating func restart() throws {
            let snapshot = try #require(queue.snapshot())
            let (live, stored, version) = (
                snapshot.liveIndexes(), try FlotillaMachinesTests.pieces(of: snapshot), queue.version
            )
            log = log.filter { live.contains($0.key) }
            queue = try Queue(
                configuration: MachineConfiguration(cluster: try ClusterName("q"), settings: encoded(queue.settings)))
            for piece in stored { try queue.restore(piece) }
            try queue.finishRestore()
            #expect(try FlotillaMachinesTests.pieces(of: queue.snapshot()) == stored)
            queue.version = version
        }

        /// Adds a message for each text, in one command.
        @discardableResult
        mutating func add(
            _ texts: String..., group: String? = nil, key: String? = nil, delay: UInt64 = 0
        ) -> Queue.Reply {
            let key = key.map { ByteBuffer(string: $0) }
            return run(
                .add(
                    texts.map {
                        Queue.Submission(ByteBuffer(string: $0), key: key, group: group, delayMilliseconds: delay)
                    }))
        }

        /// Takes messages, and returns each as its ID and delivery count, such as `1x2`.
        @discardableResult
        mutating func take(_ count: UInt32 = 10, for milliseconds: UInt64 = 1_000) -> [String] {
            guard case .taken(let receipts, time) = run(.take(count: count, milliseconds: milliseconds)) else {
                return ["?"]
            }
            return receipts.map { "\($0.id)x\($0.count)" }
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

    @Test(arguments: seeds(quick: 4, full: 10), [0, 1, 3, 4] as [MachineVersion])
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
                    let held = rig.queue.consumers.all.compactMap { rig.queue.messages.held(by: $0.session).first?.id }
                    let fixed = UInt64.random(in: 0...99, using: &draws)
                    try rig.retry(held + some, after: Bool.random(using: &draws) ? nil : fixed, by: session)
                case 4 where version >= 4: rig.take(3, for: .random(in: 0...9, using: &draws))
                case 5...6 where version >= 4:
                    let delay: UInt64 = step % 7 == 0 ? 5 : 0
                    rig.add(String(repeating: "x", count: step % 100), "y", group: "g\(session)", delay: delay)
                case 7 where version >= 4: rig.run(.remove(some.map { Queue.Removal(id: $0) }))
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
                let before = Set(rig.queue.messages.all.keys)
                rig.run(.settle(some), by: session)
                settled.formUnion(before.subtracting(rig.queue.messages.all.keys))
            }
            check(rig.queue, settled, step)
            if step % 100 == 99 { try rig.restart() }
        }
        #expect(!settled.isEmpty && rig.queue.messages.count > 0 && rig.pauses.isEmpty)
    }

    private func check(_ queue: Queue, _ settled: Set<UInt64>, _ step: Int) {
        let (messages, consumers, entries) = (queue.messages, queue.consumers.all, queue.messages.all)
        let all = [messages.held, messages.ready, messages.blocked, messages.dead, messages.delayed].flatMap {
            $0.members()
        }
        #expect(all.sorted() == entries.keys.sorted(), "step \(step)")
        #expect(messages.deadlines.count == entries.values.count { $0.due != nil })
        #expect(consumers.allSatisfy { $0.heldCount <= 5 && $0.heldCount == messages.held(by: $0.session).count })
        #expect(consumers.reduce(0) { $0 + $1.heldCount } == entries.values.count { $0.holder != nil })
        #expect(messages.bytes == entries.values.reduce(0) { $0 + $1.body.size })
        #expect(settled.isDisjoint(with: all), "what was settled never comes back")
        let isIdle = consumers.allSatisfy { $0.heldCount >= $0.prefetch }
        #expect(messages.ready.isEmpty || isIdle, "nothing waits while somebody could take it, step \(step)")
        let (ready, held) = (Set(messages.ready.members()), Set(messages.held.members()))
        let grouped = entries.filter { $0.value.group != nil && $0.value.state != .dead }
        for ids in Dictionary(grouping: grouped.keys, by: { grouped[$0]?.group?.text }).values.map({ $0.sorted() }) {
            let mayDeliver = held.isDisjoint(with: ids) && grouped[ids[0]]?.due == nil
            #expect(ids.filter(ready.contains) == (mayDeliver ? [ids[0]] : []), "step \(step)")
        }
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
            #expect(rig.queue.messages[1]?.deliveries == .max - 1 && rig.queue.messages[1]?.holder != nil)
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
        let (body, receipt) = (ByteBuffer(string: "a"), Queue.Receipt(id: 1, count: 2))
        let commands: [Queue.Command] = [
            .enqueue(ByteBuffer(string: "a")), .enqueue(ByteBuffer(), key: ByteBuffer(string: "k")),
            .subscribe(prefetch: 3), .unsubscribe, .settle(ids), .giveBack(ids), .reject(ids), .resume, .revive(ids),
            .drop([]), .enqueueLater(ByteBuffer(string: "a"), key: ByteBuffer(string: "k"), milliseconds: 5),
            .consume(prefetch: 3, working: 2), .leave(working: 0),
            .changeLimits(Queue.LimitChanges(deliveriesMax: 5, bytesMax: 7)), .retry(ids),
            .retryLater(ids, milliseconds: 9), .take(count: 2, milliseconds: 3), .purge([.ready, .dead], through: 4),
            .add([
                Queue.Submission(body),
                Queue.Submission(body, key: body, group: "g", attributes: ["n": ""], delayMilliseconds: 2),
            ]),
            .hide([Queue.Hiding(receipt, milliseconds: 3)]),
            .remove([Queue.Removal(id: 1), Queue.Removal(id: 2, count: 0)]),
            .changeOptions(
                Queue.OptionChanges(maximumAgeMilliseconds: 0, labels: ["a": "b", "c": nil], ifRevision: 2)),
        ]
        for command in commands { #expect(try roundTrip(command) == command) }
        let replies: [Queue.Reply] = [
            .enqueued(id: 4, isNew: true), .done(count: 2), .full, .noSession,
            .added([Queue.Added(id: 1, isNew: false)]),
            .taken([receipt], at: LeaderTime(nanosecondsSince1970: 5)), .outcomes([.done, .outdated, .gone]),
            .purged(count: 1, continuation: nil), .purged(count: 2, continuation: 3),
        ]
        for reply in replies { #expect(try roundTrip(reply) == reply) }
        let queries: [Queue.Query] = [
            .status, .ready(after: 3, limit: 4), .dead(after: 0, limit: 1), .delayed(after: 1, limit: 2),
            .held(after: 2, limit: 3), .messages(ids), .options, .availability(orDead: true),
        ]
        for query in queries { #expect(try roundTrip(query) == query) }
        let answers: [Queue.Answer] = [
            .status(
                Queue.Status(ready: 1, held: 2, dead: 3, consumers: 4, bytes: 5, delayed: 6, limits: Queue.Settings())),
            .messages([Queue.Delivery(id: 1, count: 2, body: body)]), .options(Queue.Options()),
            .availability(ready: 1, dead: 2),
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

extension Queue.Messages {
    var all: [UInt64: Queue.Entry] {
        var all: [UInt64: Queue.Entry] = [:]
        visit(from: 0) { id, entry in
            all[id] = entry
            return true
        }
        return all
    }
}
