import FlotillaConsensus
import FlotillaWire

/// Limits the entries that have been read from segments for the followers on one node, but not yet sent, to about 16
/// MiB. Servers take turns to read.
struct FollowerReadLimiter {
    /// The most bytes of one read, unless a single entry is longer.
    static let readBytes = 1 << 20
    private static let limit = 16 * readBytes

    private var holders: [Int: (bytes: Int, next: LogIndex, since: Instant)] = [:]
    private var heldBytes = 0
    private var waiting = FairQueue(headStart: 0)

    var hasWaiting: Bool { !waiting.isEmpty }
    var waitingFlows: [Int] { waiting.all }

    func isWaiting(_ flow: Int) -> Bool { waiting.contains(flow) }

    mutating func wait(_ flow: Int) { waiting.wake(flow) }

    /// The server that may read next; `nil` if none waits, or there is no room.
    mutating func next() -> Int? {
        guard heldBytes + Self.readBytes <= Self.limit, let flow = waiting.next() else { return nil }
        waiting.charge(1, to: flow)
        return flow
    }

    /// Notes how much a server holds, and which entry it sends next.
    mutating func hold(_ bytes: Int, next: LogIndex, by flow: Int, at now: Instant) {
        let since = holders[flow].flatMap { $0.next == next && $0.bytes == bytes ? $0.since : nil } ?? now
        release(flow)
        holders[flow] = (bytes, next, since)
        heldBytes += bytes
    }

    mutating func release(_ flow: Int) { heldBytes -= holders.removeValue(forKey: flow)?.bytes ?? 0 }

    /// The servers that have sent nothing for some time.
    func stuckFlows(for time: Duration, at now: Instant) -> [Int] {
        holders.filter { $0.value.since + time <= now }.keys.sorted()
    }
}
