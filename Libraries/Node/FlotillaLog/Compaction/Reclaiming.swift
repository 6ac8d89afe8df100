import FlotillaConsensus
import FlotillaWire

/// The progress of a server in reclaiming disk space. `LogStore+Reclaiming.swift` explains the procedure.
package struct Reclaiming {
    /// The period between two checks of a server's disk usage.
    struct Round {
        /// The server's applied index when the round began.
        let index: LogIndex
        let began: Instant
        /// `DiskStatus.appliedBytes` when the round began.
        let nodeBytes: Int
        /// The length as a percentage of a full round. Lengths vary, so that servers reclaim at different times.
        let percent: Int
    }

    /// `nil` while there is nothing to reclaim.
    @Indirect private(set) var round: Round?
    /// Whether the server had segments when the node started. Invariant: `false` once a round has begun.
    private(set) var hasRecoveredSegments: Bool
    /// The applied index at which the server had nothing more to reclaim.
    private(set) var finishedAt = LogIndex.zero
    /// The tail of the log begins after this index. Invariant: the index never decreases.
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
