/// The pings and pongs between this node and another. They share one ordered stream with all other frames.
package struct PingExchange {
    /// A place in the stream to the other node.
    package struct Mark {
        fileprivate var sequence: UInt64
    }

    private var lastSent: UInt64 = 0
    private var lastAnswered: UInt64 = 0
    private var lastReceived: UInt64 = 0
    /// Whether a ping, and whether bulk data, has come since this node's last ping.
    private var hasPing = false
    private var hasBulk = false

    package init() {}

    /// The place after everything that has been sent.
    package var mark: Mark { Mark(sequence: lastSent) }

    /// Whether nothing before a place is still on its way, since a later ping was answered. Until then, a second copy
    /// would only queue behind the first.
    package func hasPassed(_ mark: Mark) -> Bool { lastAnswered > mark.sequence }

    package mutating func received(ping sequence: UInt64) { (lastReceived, hasPing) = (sequence, true) }

    package mutating func received(pong sequence: UInt64) { lastAnswered = min(sequence, lastSent) }

    package mutating func receivedBulk() { hasBulk = true }

    /// The number of the next ping, and of a pong to repeat with it. The other node's pings may be waiting behind the bulk
    /// data that arrives here, and it must still hear answers.
    package mutating func next() -> (ping: UInt64, pong: UInt64?) {
        defer { (hasPing, hasBulk) = (false, false) }
        lastSent += 1
        return (lastSent, hasBulk && !hasPing ? lastReceived : nil)
    }
}
