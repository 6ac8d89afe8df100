import DequeModule
import FlotillaMachine
import FlotillaWire
import NIOCore

/// A message queue. Each message goes to one consumer at a time, until that acknowledges it (`settle`).
///
/// A consumer is a client session. When it ends, its messages go to others. A message that was delivered too often
/// without being acknowledged becomes a dead letter. Messages are delivered in the order of their numbers; one that was
/// returned comes before later ones.
///
/// A delivery can be lost with the connection or the leader. A new leader sends all held messages again, and a consumer
/// that was cut off requests them (`resume`). So a consumer may get a delivery twice, with the same number and count.
///
/// A consumer can say how many messages it works on at a time. If it is gone, only the deliveries of those count: the
/// others were waiting at the client.
///
/// Version 1 has that, messages that wait until a time, and limits that change. Commands and snapshots of version 0 stay
/// as they were. From version 2 on, such a consumer is sent at most 4 MiB beyond the messages that it works on.
///
/// The machine shows the use of effects: deliveries are messages to sessions, and the leader monitors the consumers.
public struct Queue: StateMachine {
    /// A message and its state.
    struct Entry: Sendable {
        /// An array, since a buffer would round its length up to a power of two.
        var body: [UInt8]
        var deliveries: UInt32 = 0
        /// How many deliveries don't count, because the message was revived as a dead letter, or because its consumer had
        /// not worked on it.
        var forgiven: UInt32 = 0
        /// The consumer that has the message; `nil` for all others.
        var holder: SessionID?
        /// The index at which that consumer got it; zero if the consumer has not said how many messages it works on.
        var since = LogIndex.zero

        /// Further deliveries are not counted.
        static let deliveriesMax = UInt32.max - 1

        /// Records a delivery.
        mutating func deliver(to consumer: Consumer, at index: LogIndex) {
            if deliveries < Self.deliveriesMax { deliveries += 1 }
            holder = consumer.session
            since = consumer.working == nil ? .zero : index
        }

        /// Has the last delivery not count. Its number stays, so that consumers can tell the next one from it.
        mutating func forgiveDelivery() { if forgiven < deliveries { forgiven += 1 } }
    }

    /// A session that gets messages.
    struct Consumer: Sendable {
        var session: SessionID
        /// The most messages that it may hold at a time.
        var prefetch: UInt32
        /// How many of them it works on at a time, those that it got first; `nil` if it has not said that, so that all
        /// deliveries count.
        var working: UInt32?
        /// The numbers of the messages that it holds, ascending. They match `Entry.holder`, so a snapshot needs no list
        /// of its own.
        var held = Deque<UInt64>()
        /// The bytes of these messages.
        var heldBytes = 0
    }

    public static var registryName: String { "queue" }

    /// The version of the machine that the cluster runs.
    var version: MachineVersion = 0
    /// The limits now.
    var settings: Settings
    /// The limits that were changed since the cluster was started.
    var changes = LimitChanges()
    var entries = Entries()
    /// The most messages since the lists of numbers have last given memory back. No part of the state.
    var mostEntries = 0
    /// The numbers of messages that wait for a consumer, ascending.
    var ready = Deque<UInt64>()
    /// The numbers of dead letters, ascending.
    var dead = Deque<UInt64>()
    /// The messages that wait until a time, in the order of these times.
    var delayed = Deque<Delayed>()
    /// The time of each of them.
    var dueTimes: [UInt64: LeaderTime] = [:]
    /// In the order in which they subscribed.
    var consumers: [Consumer] = []
    /// The position of the consumer that gets the next message.
    var turn = 0
    var lastID: UInt64 = 0
    /// The number of the last message that was restored from a snapshot.
    var lastRestored: UInt64 = 0
    /// The bytes of all messages, including dead letters.
    var bytes = 0
    /// How many messages this member has seen refused because the queue was full. A metric, and no part of the state.
    var refused: UInt64 = 0
    /// The keys of the latest messages that had one, oldest first.
    var recentKeys = Deque<ByteBuffer>()
    var idsByKey: [ByteBuffer: UInt64] = [:]

    /// An empty queue with the default settings.
    public init() { settings = Settings() }

    /// An empty queue.
    ///
    /// - Throws: `WireError` if the settings are malformed or make no sense.
    public init(configuration: MachineConfiguration) throws {
        settings =
            configuration.settings.readableBytes == 0 ? Settings() : try Settings(wholePiece: configuration.settings)
    }

    public typealias Message = Deliveries

    // MARK: Commands

    public static var versions: ClosedRange<MachineVersion> { 0...2 }

    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command { try Command(from: &reader, at: version) }

    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        let next = delayed.first
        let reply = perform(command, at: context, &effects)
        deliverReady(at: context, &effects)
        if delayed.first != next { setTimer(&effects) }
        return reply
    }

    private mutating func perform(_ command: Command, at context: ApplyContext, _ effects: inout Effects) -> Reply {
        let session = context.session
        switch command {
        case .enqueue(let body, let key): return enqueue(body, key)
        case .enqueueLater(let body, let key, let milliseconds):
            return enqueue(body, key, until: Self.due(milliseconds, after: context.time))
        case .subscribe(let prefetch): return subscribe(session, prefetch: prefetch, working: nil, &effects)
        case .consume(let prefetch, let working):
            return subscribe(session, prefetch: prefetch, working: working, &effects)
        case .unsubscribe: return unsubscribe(session, working: nil, &effects)
        case .leave(let working): return unsubscribe(session, working: working, &effects)
        case .settle(let ids): return .done(count: ids.count { settle($0, by: session) })
        case .giveBack(let ids): return .done(count: ids.count { giveBack($0, by: session) })
        case .reject(let ids): return .done(count: ids.count { reject($0, by: session) })
        case .resume:
            guard let session else { return .noSession }
            return .done(count: redeliver(to: session, &effects))
        case .revive(let ids): return .done(count: ids.count { revive($0) })
        case .drop(let ids): return .done(count: ids.count { drop($0) })
        case .changeLimits(let limits):
            changes.take(limits)
            settings.take(limits)
            return .done(count: 1)
        }
    }

    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        switch event {
        case .down(let session, _): _ = removeConsumer(session, working: nil)
        case .timeout:
            endDelays(at: context.time)
            setTimer(&effects)
        case .versionChanged(_, let next): version = next
        case .nodeUp, .nodeDown: break
        }
        deliverReady(at: context, &effects)
    }

    /// Raises the number of the next message.
    public mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext) { lastID = max(lastID, floor) }

    /// Monitors the consumers, and sends them all messages that they hold again: the previous leader's may be lost. Sets
    /// the timer again, which ended with that leader.
    public func entered(_ role: MachineRole, effects: inout Effects) {
        guard role == .leader else { return }
        for consumer in consumers {
            effects.monitor(consumer.session)
            _ = redeliver(to: consumer.session, &effects)
        }
        if !delayed.isEmpty { setTimer(&effects) }
    }

    // MARK: Messages in

    private mutating func enqueue(_ body: ByteBuffer, _ key: ByteBuffer?, until due: LeaderTime? = nil) -> Reply {
        if let key, let number = idsByKey[key] { return .enqueued(id: number, isNew: false) }
        guard entries.count < settings.messagesMax, bytes + body.readableBytes <= settings.bytesMax else {
            refused &+= 1
            return .full
        }
        lastID += 1
        // Copied, because the command shares its memory with a whole batch of the log.
        entries[lastID] = Entry(body: Array(buffer: body))
        bytes += body.readableBytes
        if let due { delay(lastID, until: due) } else { ready.append(lastID) }
        if let key { remember(ByteBuffer(bytes: key.readableBytesView), lastID) }
        return .enqueued(id: lastID, isNew: true)
    }

    mutating func remember(_ key: ByteBuffer, _ number: UInt64) {
        recentKeys.append(key)
        idsByKey[key] = number
        while recentKeys.count > Settings.keysKept { idsByKey[recentKeys.removeFirst()] = nil }
    }

    // MARK: Messages out

    /// Whether a session may change a message: it holds the message, or nobody does.
    func mayChange(_ id: UInt64, _ session: SessionID?) -> Bool {
        guard let entry = entries[id] else { return false }
        return entry.holder == nil || entry.holder == session
    }

    private mutating func settle(_ id: UInt64, by session: SessionID?) -> Bool {
        guard mayChange(id, session), dead.place(of: id) == nil else { return false }
        release(id)
        unlist(id)
        remove(id)
        return true
    }

    private mutating func giveBack(_ id: UInt64, by session: SessionID?) -> Bool {
        guard let session, entries[id]?.holder == session else { return false }
        release(id)
        requeue(id)
        return true
    }

    /// Ends the wait of a message for a consumer, or for its time.
    mutating func unlist(_ id: UInt64) { if !ready.remove(id) { endDelay(of: id) } }

    mutating func remove(_ id: UInt64) {
        mostEntries = max(mostEntries, entries.count)
        bytes -= entries[id]?.body.count ?? 0
        entries[id] = nil
        if mostEntries > 4 * entries.count + 4_096 { shrinkLists() }
    }

    /// Takes a message from its holder, if it has one.
    mutating func release(_ id: UInt64) {
        guard let holder = entries[id]?.holder else { return }
        entries[id]?.holder = nil
        guard let position = position(of: holder) else { return }
        consumers[position].held.remove(id)
        consumers[position].heldBytes -= entries[id]?.body.count ?? 0
    }
}
