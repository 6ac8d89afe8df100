import NIOCore

/// What recent probes say about the leader of a store.
struct LeaderRecord {
    private var lastAnswer: NIODeadline?
    private var silentSince: NIODeadline?

    mutating func note(hasAnswered: Bool, at now: NIODeadline) {
        if hasAnswered { lastAnswer = now }
        silentSince = hasAnswered ? nil : silentSince ?? now
    }

    /// `nil` if a new probe is needed. A failure counts until a probe succeeds, so its owner must keep probing.
    func hasLeader(at now: NIODeadline) -> Bool? {
        if silentSince != nil { return false }
        return lastAnswer.map { now - $0 < .seconds(1) } == true ? true : nil
    }

    /// Whether three probes in a row have failed, a second apart. That is longer than an election takes.
    func isLongSilent(at now: NIODeadline) -> Bool { silentSince.map { now - $0 > .milliseconds(1_500) } ?? false }
}
