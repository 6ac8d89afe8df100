import DequeModule
import FlotillaMachine
import FlotillaWire
import NIOCore

/// A work queue with at-least-once delivery.
///
/// The queue assigns each message to one consumer at a time, and keeps the message until a consumer settles
/// (acknowledges) it. A consumer is a client session. When the session ends, the queue redelivers its messages. Ready
/// messages are delivered in the order of their IDs, and a delayed message does not block later messages. A message
/// that reaches the delivery limit becomes a dead letter.
///
/// A delivery can be lost with a connection or a leader. A new leader therefore resends all held messages, and a
/// consumer requests them after a disconnect. A consumer may thus receive a delivery twice, with the same ID and count.
///
/// The versions of the state machine add these features:
///
/// - Version 1 adds delayed messages and changeable limits. Prefetched messages do not count towards the delivery
///   limit.
/// - Version 2 limits the prefetched messages of a consumer to about 4 MiB.
/// - Version 3 can delay the redelivery of a message that a worker gives back.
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

        /// The deliveries that count towards the delivery limit and the backoff.
        var countedDeliveries: UInt32 { deliveries - forgiven }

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

    /// The name under which nodes register the state machine: `queue`.
    public static var registryName: String { "queue" }

    /// Selects the snapshot format. It is at most 1 after a restore, so commands use the version of their context.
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

    /// Creates an empty queue with the limits in the configuration, or with the default limits if there are none.
    ///
    /// - Throws: `WireError` if the settings are malformed or a limit is out of range.
    public init(configuration: MachineConfiguration) throws {
        settings =
            configuration.settings.readableBytes == 0 ? Settings() : try Settings(wholePiece: configuration.settings)
    }

    /// The type of the session messages that consumers receive.
    public typealias Message = Deliveries

    // MARK: Commands

    /// The versions of the state machine that this release can run.
    public static var versions: ClosedRange<MachineVersion> { 0...3 }

    /// Applies a command, and delivers the messages that are ready afterwards.
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        let firstDelayed = delayed.first
        let reply = perform(command, at: context, &effects)
        finishCommand(firstDelayedBefore: firstDelayed, at: context, &effects)
        return reply
    }

    /// Delivers ready messages, and resets the timer if the command has changed the first delayed message.
    mutating func finishCommand(firstDelayedBefore: Delayed?, at context: ApplyContext, _ effects: inout Effects) {
        deliverReady(at: context, &effects)
        if delayed.first != firstDelayedBefore { setTimer(&effects) }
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
        case .giveBack(let ids): return .done(count: giveBack(ids, after: .milliseconds(0), at: context))
        case .reject(let ids): return .done(count: ids.count { reject($0, by: session) })
        case .resume:
            guard let session else { return .noSession }
            return .done(count: redeliver(to: session, &effects))
        case .revive(let ids): return .done(count: ids.count { revive($0) })
        case .drop(let ids): return .done(count: ids.count { drop($0) })
        case .changeLimits(let limits):
            changes.apply(limits)
            settings.apply(limits)
            return .done(count: 1)
        }
    }

    /// Handles an ended session, an expired delay or a version change.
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

    /// Ensures that new messages get IDs above `floor`.
    public mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext) { lastID = max(lastID, floor) }

    /// Restores the monitors and the timer on a new leader, and resends all messages that consumers hold.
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
