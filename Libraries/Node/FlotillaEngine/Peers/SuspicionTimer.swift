import FlotillaConsensus

/// Suspects that another node is down when the node has not responded for too long. Only `DeadNodeDetector` declares a
/// node dead.
///
/// The timeout is the mean silence before a response to a ping plus eight mean deviations, within a floor and a
/// ceiling. A slow or busy connection therefore gets more time, as with TCP's retransmission timer (RFC 6298). A false
/// suspicion also doubles the timeout for a while, because a congested connection delivers its frames in bursts that
/// the mean does not predict.
struct SuspicionTimer {
    /// The time without long silences after which a timeout that a false suspicion has raised is halved again.
    private static let halfLife = Duration.seconds(10)
    private let floor: UInt64
    private let ceiling: UInt64
    private var lastSign: Instant
    private var mean: UInt64
    private var deviation: UInt64
    /// The lowest timeout after the latest false suspicion, and the time at which that timeout is next halved.
    private var raised: (limit: UInt64, until: Instant)?

    init(floor: Duration, ceiling: Duration, interval: Duration, now: Instant) {
        self.floor = floor.wholeNanoseconds
        self.ceiling = max(ceiling, floor).wholeNanoseconds
        lastSign = now
        mean = interval.wholeNanoseconds
        deviation = interval.wholeNanoseconds / 2
    }

    /// The time without a frame after which the node is suspected to be down, in nanoseconds.
    var limit: UInt64 { min(max(mean &+ 8 &* deviation, floor, raised?.limit ?? 0), ceiling) }

    /// Records that the node has responded on the same connection after it was suspected.
    mutating func noteFalseSuspicion(at now: Instant) {
        raised = (min(2 &* max(floor, raised?.limit ?? 0), ceiling), now + Self.halfLife)
    }

    /// Records that a frame has arrived from the node.
    ///
    /// - Parameter isRegular: Whether the frame is a response to a ping. Only those frames arrive regularly enough to
    ///   update the mean.
    mutating func heard(at now: Instant, isRegular: Bool) {
        let interval = now > lastSign ? now.nanoseconds - lastSign.nanoseconds : 0
        lastSign = max(lastSign, now)
        if let (limit, until) = raised {
            if interval > limit / 4 {
                raised = (limit, now + Self.halfLife)
            } else if until <= now {
                raised = limit / 2 > floor ? (limit / 2, now + Self.halfLife) : nil
            }
        }
        guard isRegular else { return }
        let difference = interval > mean ? interval - mean : mean - interval
        deviation = (3 * deviation + difference) / 4
        mean = (7 * mean + interval) / 8
    }

    /// Restarts the timeout at `now`. Called for a new connection, and after this process was suspended, which makes
    /// other nodes falsely appear unresponsive.
    mutating func forgive(at now: Instant) { lastSign = max(lastSign, now) }

    /// Returns whether no frame has arrived for so long that the connection should be closed and reopened.
    func isHopeless(at now: Instant) -> Bool {
        now > lastSign && now.nanoseconds - lastSign.nanoseconds > 2 &* ceiling
    }

    /// Returns whether no frame has arrived for longer than `limit`.
    func suspects(at now: Instant) -> Bool {
        now > lastSign && now.nanoseconds - lastSign.nanoseconds > limit
    }
}
