import FlotillaMachine
import FlotillaWire
import NIOCore

/// A work queue with at-least-once delivery.
///
/// The queue assigns each message to one worker at a time, and keeps the message until a worker settles (acknowledges)
/// it. A worker either subscribes as a consumer, or takes messages for a limited time. A consumer is a client session.
/// When the session ends, the queue redelivers its messages. Ready messages are delivered in the order of their IDs,
/// and a delayed message blocks only the later messages of its group. A message that reaches the delivery limit becomes
/// a dead letter.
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
/// - Version 4 leaves the bodies of messages in the Raft log, and adds groups, attributes, takes, purging and
///   ``Options``.
public struct Queue: StateMachine {
    /// The name under which nodes register the state machine: `queue`.
    public static var registryName: String { "queue" }

    /// The state machine version that selects the snapshot format. A restore sets the value to 0, 1 or 4, so commands
    /// must use the version in their `ApplyContext` instead.
    var version: MachineVersion = 0
    /// The current limits, including all changes.
    var settings: Settings
    /// The limits that were changed since the cluster was started.
    var changes = LimitChanges()
    var options = Options()
    var messages = Messages()
    var consumers = Consumers()
    var keys = Keys()
    var lastID: UInt64 = 0
    /// When the queue reached version 4. Earlier messages and keys count as added at this time.
    var upgradedAt = LeaderTime.zero
    var lastDeliveryAt = LeaderTime.zero
    var restoreProgress = RestoreProgress()
    /// The numbers of messages that this member has rejected because the queue was full, and deleted because of their
    /// age. These metrics are not part of the replicated state.
    var tallies: (refused: UInt64, expired: UInt64) = (0, 0)

    /// An empty queue with the limits of a cluster that stores none.
    public init() { settings = .unstored }

    /// Creates an empty queue with the limits in the configuration. If there are none, the queue holds up to 1,000,000
    /// messages and 256 MiB.
    ///
    /// - Throws: `WireError` if the settings are malformed or a limit is out of range.
    public init(configuration: MachineConfiguration) throws {
        settings =
            configuration.settings.readableBytes == 0 ? .unstored : try Settings(wholePiece: configuration.settings)
    }

    /// The type of the session messages that consumers receive.
    public typealias Message = Deliveries

    /// The properties that a restore does not need, or computes again.
    public static var cachedFields: Set<String> {
        ["version", "restoreProgress", "tallies", "clock", "number", "numbers", "lastNumber", "available", "turn"]
    }

    /// The versions of the state machine that this release can run.
    public static var versions: ClosedRange<MachineVersion> { 0...4 }

    // MARK: Commands and events

    /// Applies a command, and delivers the messages that are ready afterwards.
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        begin(context)
        let timer = nextTimeout
        let reply = perform(command, at: context, &effects)
        deliverReady(at: context, &effects)
        if nextTimeout != timer { setTimer(&effects) }
        return reply
    }

    private mutating func begin(_ context: ApplyContext) {
        consumers.follow(context.machineVersion)
        guard context.machineVersion >= 4 else { return }
        if version < 4 { (version, upgradedAt) = (4, context.time) }
        messages.clock = context.time
    }

    private mutating func perform(_ command: Command, at context: ApplyContext, _ effects: inout Effects) -> Reply {
        let session = context.session
        switch command {
        case .enqueue(let body, let key): return enqueue(Submission(body, key: key), at: context)
        case .enqueueLater(let body, let key, let milliseconds):
            return enqueue(Submission(body, key: key, delayMilliseconds: milliseconds), at: context)
        case .add(let submissions): return add(submissions, at: context)
        case .subscribe(let prefetch): return subscribe(session, prefetch: max(prefetch, 1), working: nil, &effects)
        case .consume(let prefetch, let working):
            let prefetch = context.machineVersion >= 4 ? prefetch : max(prefetch, 1)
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
        case .take(let count, let milliseconds): return take(Int(count), for: milliseconds, at: context.time)
        case .hide(let hidings): return .outcomes(hidings.map { hide($0, at: context.time) })
        case .remove(let removals): return .outcomes(removals.map { remove($0, at: context.time) })
        case .purge(let states, let last): return purge(states, through: min(last, lastID))
        case .changeOptions(let changes): return options.apply(changes)
        }
    }

    /// Handles a closed or expired session, a timer, or a version change.
    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        begin(context)
        switch event {
        case .down(let session, _): _ = removeConsumer(session, working: nil)
        case .timeout(let timer):
            if let session = Self.session(ofResendTimer: timer) { _ = redeliver(to: session, &effects) }
            timeOut(at: context.time)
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
        for consumer in consumers.all {
            effects.monitor(consumer.session)
            _ = redeliver(to: consumer.session, &effects)
        }
        if nextTimeout != nil { setTimer(&effects) }
    }

    // MARK: Changing a message

    /// Gives a message a new state, and frees its place at the consumer that held it.
    mutating func move(_ id: UInt64, _ entry: Entry, to state: Entry.State) {
        release(entry)
        var entry = entry
        entry.state = state
        messages.set(id, entry)
    }

    mutating func delete(_ id: UInt64, _ entry: Entry) {
        release(entry)
        messages.remove(id, entry)
    }

    private mutating func release(_ entry: Entry) {
        guard let consumer = entry.holder.flatMap({ consumers[$0] }) else { return }
        consumers.charge(consumer, count: -1, bytes: -entry.body.size)
    }
}
