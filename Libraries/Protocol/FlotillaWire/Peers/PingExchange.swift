/// Tracks the sequence numbers of the pings and pongs between this node and one peer. Pings share one ordered stream
/// with all other frames, so a pong shows that all frames before its ping have arrived.
package struct PingExchange {
    /// A position in the stream of frames to the peer, identified by the last ping that was sent before the position.
    package struct Mark {
        fileprivate var sequence: UInt64
    }

    private var lastSent: UInt64 = 0
    private var lastAnswered: UInt64 = 0
    private var lastReceived: UInt64 = 0
    /// Whether a ping has arrived from the peer since this node sent its own last ping. `hasBulk` records the same for
    /// bulk data.
    private var hasPing = false
    private var hasBulk = false

    package init() {}

    /// The current end of the stream to the peer, after all frames that have been sent so far.
    package var mark: Mark { Mark(sequence: lastSent) }

    /// Returns whether no frame sent before `mark` is still in flight, because the peer has answered a later ping.
    /// Until then, a retransmission would only queue behind the original.
    package func hasPassed(_ mark: Mark) -> Bool { lastAnswered > mark.sequence }

    /// The number of unanswered pings before the latest ping, which is the round-trip time in ping intervals.
    package var overdueCount: Int { max(0, Int(lastSent - lastAnswered) - 1) }

    package mutating func received(ping sequence: UInt64) { (lastReceived, hasPing) = (sequence, true) }

    package mutating func received(pong sequence: UInt64) { lastAnswered = min(sequence, lastSent) }

    package mutating func receivedBulk() { hasBulk = true }

    /// Returns the sequence number for the next ping, and the number of a pong to resend with it, if any.
    ///
    /// The last pong is repeated if bulk data but no ping has arrived. The peer's pings may be queued behind that data,
    /// and the peer must still receive responses.
    package mutating func next() -> (ping: UInt64, pong: UInt64?) {
        defer { (hasPing, hasBulk) = (false, false) }
        lastSent += 1
        return (lastSent, hasBulk && !hasPing ? lastReceived : nil)
    }
}
