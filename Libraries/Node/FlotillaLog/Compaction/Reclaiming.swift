import FlotillaConsensus
import FlotillaWire

/// A member's progress in reclaiming disk space. `LogStore+Reclaiming.swift` explains the procedure.
package struct Reclaiming {
    /// The period between two checks of a member's disk usage.
    struct Round {
        /// The member's applied index when this period between two disk usage checks began.
        let index: LogIndex
        let began: Instant
        /// The total size of the entries that the node had applied (`DiskStatus.appliedBytes`) when this period between
        /// two disk usage checks began.
        let nodeBytes: Int
        /// The length of this period between two disk usage checks, as a percentage of the maximum length. Lengths are
        /// random, so that members reclaim space at different times.
        let percent: Int
    }

    /// The current period between two checks of the member's disk usage, or `nil` while there is nothing to reclaim.
    @Indirect private(set) var round: Round?
    /// Whether the member had segments when the node started. Becomes `false` when the member's first disk usage check
    /// is scheduled.
    private(set) var hasRecoveredSegments: Bool
    /// The applied index at which the member last had no more disk space to reclaim. Checks resume when the member
    /// applies later entries.
    private(set) var finishedAt = LogIndex.zero
    /// The index through which log compaction discards entries that a snapshot covers, instead of keeping them for
    /// lagging followers. Invariant: the index never decreases.
    package private(set) var tailLimit = LogIndex.zero

    init(hasRecoveredSegments: Bool) { self.hasRecoveredSegments = hasRecoveredSegments }

    package var isInRound: Bool { round != nil }

    mutating func begin(_ round: Round) {
        precondition(self.round == nil, "a round begins during another round")
        self.round = round
        hasRecoveredSegments = false
    }

    mutating func endRound() { round = nil }

    mutating func finish(at applied: LogIndex) { finishedAt = applied }

    mutating func resume() { finishedAt = .zero }

    mutating func limitTail(toAfter index: LogIndex) { tailLimit = max(tailLimit, index) }
}
