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
        /// The message body. Stored as an array, because a `ByteBuffer` would round its capacity up to a power of two.
        var body: [UInt8]
        var deliveries: UInt32 = 0
        /// The number of deliveries that do not count towards the delivery limit, because the message was revived from
        /// the dead letters, or because a consumer had only prefetched the message.
        var forgiven: UInt32 = 0
        /// The consumer that holds the message, or `nil` if the message is ready, delayed or a dead letter.
        var holder: SessionID?
        /// The log index at which the message was delivered to `holder`. Zero if that consumer has not declared how
        /// many messages it processes concurrently.
        var since = LogIndex.zero

        /// The value at which the `deliveries` counter stops increasing.
        static let deliveriesMax = UInt32.max - 1

        /// The deliveries that count towards the delivery limit and the backoff.
        var countedDeliveries: UInt32 { deliveries - forgiven }

        /// Records a delivery.
        mutating func deliver(to consumer: Consumer, at index: LogIndex) {
            if deliveries < Self.deliveriesMax { deliveries += 1 }
            holder = consumer.session
            since = consumer.working == nil ? .zero : index
        }

        /// Exempts the last delivery from the delivery limit. `deliveries` is not decremented, because consumers use
        /// that count to distinguish deliveries.
        mutating func forgiveDelivery() { if forgiven < deliveries { forgiven += 1 } }
    }

    /// A client session that has subscribed to the queue.
    struct Consumer: Sendable {
        var session: SessionID
        /// The maximum number of unacknowledged messages that the consumer may hold.
        var prefetch: UInt32
        /// The number of messages that the consumer processes concurrently, in order of delivery. Its other messages
        /// are only prefetched. If `nil`, all of its deliveries count towards the delivery limit.
        var working: UInt32?
        /// The IDs of the messages that the consumer holds, in ascending order. Derived from `Entry.holder`, so
        /// snapshots omit the list.
        var held = Deque<UInt64>()
        /// The total size of the bodies of the messages in `held`.
        var heldBytes = 0
    }

    /// The name under which nodes register the state machine: `queue`.
    public static var registryName: String { "queue" }

    /// The state machine version, which is used only to select the snapshot format. A restore sets the value to at most
    /// 1, so commands must use the version in their `ApplyContext` instead.
    var version: MachineVersion = 0
    /// The current limits, including all changes.
    var settings: Settings
    /// The limits that were changed since the cluster was started.
    var changes = LimitChanges()
    var entries = Entries()
    /// The peak number of messages since `shrinkLists()` last freed unused capacity. Not part of the replicated state.
    var mostEntries = 0
    /// The IDs of the messages that are ready for delivery, in ascending order.
    var ready = Deque<UInt64>()
    /// The IDs of the dead letters, in ascending order.
    var dead = Deque<UInt64>()
    /// The delayed messages, ordered by due time.
    var delayed = Deque<Delayed>()
    /// The due time of each delayed message, by message ID.
    var dueTimes: [UInt64: LeaderTime] = [:]
    /// The consumers, in the order in which they subscribed.
    var consumers: [Consumer] = []
    /// The position of the consumer that gets the next message.
    var turn = 0
    var lastID: UInt64 = 0
    /// The ID of the last message that was restored from a snapshot, for checking that the IDs ascend.
    var lastRestored: UInt64 = 0
    /// The total size of all message bodies in bytes, including dead letters.
    var bytes = 0
    /// The number of messages that this member has rejected because the queue was full. A metric that is not part of
    /// the replicated state.
    var refused: UInt64 = 0
    /// The most recent deduplication keys, oldest first.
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

    /// The properties that a restored queue does not need.
    public static var cachedFields: Set<String> { ["version", "mostEntries", "lastRestored"] }

    /// The versions of the state machine that this release can run.
    public static var versions: ClosedRange<MachineVersion> { 0...3 }

    /// Applies a command, and delivers the messages that are ready afterwards.
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        let firstDelayed = delayed.first
        let reply = perform(command, at: context, &effects)
        deliverReady(at: context, &effects)
        if delayed.first != firstDelayed { setTimer(&effects) }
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
        case .giveBack(let ids): return .done(count: giveBack(ids, after: .milliseconds(0), at: context))
        case .retry(let ids): return .done(count: giveBack(ids, after: .backoff, at: context))
        case .retryLater(let ids, let milliseconds):
            return .done(count: giveBack(ids, after: .milliseconds(milliseconds), at: context))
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

    /// Handles a closed or expired session, the timer for delayed messages, or a version change.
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

    // MARK: Adding messages

    private mutating func enqueue(_ body: ByteBuffer, _ key: ByteBuffer?, until due: LeaderTime? = nil) -> Reply {
        if let key, let number = idsByKey[key] { return .enqueued(id: number, isNew: false) }
        guard entries.count < settings.messagesMax, bytes + body.readableBytes <= settings.bytesMax else {
            refused &+= 1
            return .full
        }
        lastID += 1
        // Copy the body, because a slice of the command would retain the buffer of a whole batch of log entries.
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

    // MARK: Removing messages

    /// Returns whether `session` may settle or reject a message. The message must exist, and no other consumer may hold
    /// it.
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

    /// Removes a message from the ready list or from the delayed list, whichever contains the message.
    mutating func unlist(_ id: UInt64) { if !ready.remove(id) { endDelay(of: id) } }

    mutating func remove(_ id: UInt64) {
        mostEntries = max(mostEntries, entries.count)
        bytes -= entries[id]?.body.count ?? 0
        entries[id] = nil
        if mostEntries > 4 * entries.count + 4_096 { shrinkLists() }
    }

    /// Detaches a message from the consumer that holds it, if any. Does not requeue the message.
    mutating func release(_ id: UInt64) {
        guard let holder = entries[id]?.holder else { return }
        entries[id]?.holder = nil
        guard let position = position(of: holder) else { return }
        consumers[position].held.remove(id)
        consumers[position].heldBytes -= entries[id]?.body.count ?? 0
    }
}
