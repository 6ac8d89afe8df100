import FlotillaConsensus
import FlotillaWire

/// Limits the entries that have been read from segments for the followers on one node, but not yet sent, to about 16
/// MiB. The leaders on this node take turns to read.
struct FollowerReadLimiter {
    /// The maximum size of one segment read in bytes, unless a single entry is larger.
    static let readBytes = 1 << 20
    private static let limit = 16 * readBytes

    private var holders: [Flow: (bytes: Int, next: LogIndex, since: Instant)] = [:]
    private var heldBytes = 0
    private var waiting = FairQueue(headStart: 0)

    var hasWaiting: Bool { !waiting.isEmpty }
    var waitingFlows: [Flow] { waiting.all }

    func isWaiting(_ flow: Flow) -> Bool { waiting.contains(flow) }

    mutating func wait(_ flow: Flow) { waiting.wake(flow) }

    /// Returns the flow of the leader that may read from segments next. Returns `nil` if no leader is waiting or
    /// another read would exceed the memory limit.
    mutating func next() -> Flow? {
        guard heldBytes + Self.readBytes <= Self.limit, let flow = waiting.next() else { return nil }
        waiting.charge(1, to: flow)
        return flow
    }

    /// Records how many bytes of unsent entries the leader `flow` holds, and the index of the next entry that the
    /// leader will send.
    mutating func hold(_ bytes: Int, next: LogIndex, by flow: Flow, at now: Instant) {
        let since = holders[flow].flatMap { $0.next == next && $0.bytes == bytes ? $0.since : nil } ?? now
        release(flow)
        holders[flow] = (bytes, next, since)
        heldBytes += bytes
    }

    mutating func release(_ flow: Flow) { heldBytes -= holders.removeValue(forKey: flow)?.bytes ?? 0 }

    /// Returns the leaders that hold entries read from segments, but have sent none of them for at least `time`. Each
    /// leader is identified by its flow.
    func stuckFlows(for time: Duration, at now: Instant) -> [Flow] {
        holders.filter { $0.value.since + time <= now }.keys.sorted()
    }
}
