import NIOCore

/// The results of recent probe queries, which check whether a store has a leader.
struct LeaderRecord {
    private var lastAnswer: NIODeadline?
    private var silentSince: NIODeadline?

    mutating func note(hasAnswered: Bool, at now: NIODeadline) {
        if hasAnswered { lastAnswer = now }
        silentSince = hasAnswered ? nil : silentSince ?? now
    }

    /// Returns whether the store has a leader, or `nil` if a new probe is needed. After a failed probe, the result
    /// stays `false` until a probe succeeds, so the caller must keep probing.
    func hasLeader(at now: NIODeadline) -> Bool? {
        if silentSince != nil { return false }
        return lastAnswer.map { now - $0 < .seconds(1) } == true ? true : nil
    }

    /// Returns whether probes have been failing for more than 1.5 seconds, which corresponds to three probes one second
    /// apart and is longer than an election takes.
    func isLongSilent(at now: NIODeadline) -> Bool { silentSince.map { now - $0 > .milliseconds(1_500) } ?? false }
}
