import FlotillaConsensus

/// Suspects that another node is down when the node has not responded for too long. Only `DeadNodeDetector` declares a
/// node dead.
///
/// The timeout is the mean time between responses to pings plus eight mean deviations, within a floor and a ceiling. A
/// slow or busy connection therefore gets more time, as with TCP's retransmission timer (RFC 6298).
struct SuspicionTimer {
    private let floor: UInt64
    private let ceiling: UInt64
    private var lastSign: Instant
    private var mean: UInt64
    private var deviation: UInt64

    init(floor: Duration, ceiling: Duration, interval: Duration, now: Instant) {
        self.floor = floor.wholeNanoseconds
        self.ceiling = max(ceiling, floor).wholeNanoseconds
        lastSign = now
        mean = interval.wholeNanoseconds
        deviation = interval.wholeNanoseconds / 2
    }

    /// The longest silence that is no reason for suspicion, in nanoseconds.
    var limit: UInt64 { min(max(mean &+ 8 &* deviation, floor), ceiling) }

    /// A frame has come.
    ///
    /// - Parameter isRegular: whether it is an answer to a ping. Only these come regularly enough for the mean.
    mutating func heard(at now: Instant, isRegular: Bool) {
        let interval = now > lastSign ? now.nanoseconds - lastSign.nanoseconds : 0
        lastSign = max(lastSign, now)
        guard isRegular else { return }
        let difference = interval > mean ? interval - mean : mean - interval
        deviation = (3 * deviation + difference) / 4
        mean = (7 * mean + interval) / 8
    }

    /// Forgets the silence until now: after this process itself stood still, others only seem to have been silent.
    mutating func forgive(at now: Instant) { lastSign = max(lastSign, now) }

    /// Whether the silence is so long that the connection should be replaced.
    func isHopeless(at now: Instant) -> Bool {
        now > lastSign && now.nanoseconds - lastSign.nanoseconds > 2 &* ceiling
    }

    /// Whether the silence is longer than `limit`.
    func suspects(at now: Instant) -> Bool {
        now > lastSign && now.nanoseconds - lastSign.nanoseconds > limit
    }
}
