import FlotillaConsensus
import FlotillaWire

/// Chooses the member to which a leader automatically transfers leadership, and decides when to retry a transfer.
package struct Handover {
    package enum Reason: Equatable {
        /// The leader must transfer leadership because it cannot apply committed entries.
        case cannotServe
        /// Writes to the leader's disk take longer than `limit`.
        case slowDisk(limit: Duration)
        case noRoom
        /// The leader's node is drained, or is configured to host leaders only as a last resort.
        case unwilling
        /// The leader is being moved to another node, and is about to be replaced by the new member.
        case moving
        /// Another voter's node is preferred as leader, to balance the leaders across the fleet.
        case balance

        /// Whether the transfer is caused by a slow disk or a lack of capacity on the leader's node. These transfers
        /// are counted in a metric for alerting.
        package var isOfDisk: Bool { if case .slowDisk = self { true } else { self == .noRoom } }
    }

    /// A reachable voter to which leadership could be transferred.
    package struct Candidate {
        package var uid: ServerUID
        package var match = LogIndex.zero
        package var willingness = Willingness.willing
        package var isFull = false
        /// Whether this member is chosen as the next leader before other members whose nodes are equally willing to
        /// host leaders (`willingness`).
        package var isPreferred = false
        /// Whether the member lacks committed entries. `isInstalling` indicates whether it is receiving a snapshot
        /// instead of those entries.
        package var isBehind = false
        package var isInstalling = false

        package init(uid: ServerUID) { self.uid = uid }
    }

    private struct Attempts {
        let reason: Reason
        let term: Term
        var lastAt: Instant
        /// The members that have been tried as transfer targets in the current pass over the candidates.
        var asked: [ServerUID] = []
        /// Whether transfers to all candidates have failed, and no lagging candidate is catching up and could become
        /// leader later.
        var isExhausted = false
        /// The sum of the match indexes of all possible transfer targets, recorded when every target had last been
        /// tried. A later increase shows that the targets are catching up.
        var matched: UInt64 = 0
    }

    /// The history of transfer attempts, with at most one element for each `Reason`.
    private var attempts: [Attempts] = []
    private var underWay: Reason?

    package init() {}

    /// Whether enough time has passed to try another leadership transfer for `reason`.
    ///
    /// The delay depends on the reason. If a member with a slow disk or without free capacity regains leadership after
    /// a successful transfer, it waits longer than after a failed transfer. The other members are then evidently no
    /// better, and leadership must not keep rotating.
    package func isDue(_ reason: Reason, in term: Term, at now: Instant) -> Bool {
        guard let last = attempts.first(where: { $0.reason == reason }) else { return true }
        let (hasFailed, pause) = (last.term == term, now - last.lastAt)
        switch reason {
        case .cannotServe: return !hasFailed || pause >= .seconds(last.isExhausted && last.asked.count == 1 ? 10 : 1)
        case .moving: return !hasFailed
        case .slowDisk(let limit): return pause >= (hasFailed ? limit : limit * 10)
        case .noRoom: return pause >= .seconds(hasFailed ? 5 : 60)
        case .unwilling: return pause >= .seconds(5)
        case .balance: return pause >= .seconds(last.isExhausted ? 600 : 60)
        }
    }

    /// Returns the member to which leadership should be transferred now, or `nil` if there is no candidate or no
    /// attempt is due. Every candidate is tried once before any candidate is tried again.
    package mutating func successor(
        for reason: Reason, among candidates: [Candidate], in term: Term, at now: Instant
    ) -> ServerUID? {
        // With no candidates, record the attempt only for `cannotServe`, the only reason for which the caller needs to
        // know that no successor was found.
        guard isDue(reason, in: term, at: now), !candidates.isEmpty || reason == .cannotServe else { return nil }
        var next =
            attempts.first { $0.reason == reason && $0.term == term }
            ?? Attempts(reason: reason, term: term, lastAt: now)
        if candidates.allSatisfy({ next.asked.contains($0.uid) }) {
            let matched = candidates.reduce(0) { $0 &+ $1.match.rawValue }
            let hasGained = matched > next.matched
            next.isExhausted = !candidates.contains { $0.isBehind && (hasGained || $0.isInstalling) }
            next.matched = matched
            next.asked = []
        }
        let best = candidates.filter { !next.asked.contains($0.uid) }.min { Self.rank($0) < Self.rank($1) }?.uid
        next.lastAt = now
        if let best {
            next.asked.append(best)
            underWay = reason
        }
        attempts = attempts.filter { $0.reason != reason } + [next]
        return best
    }

    private static func rank(_ member: Candidate) -> (Int, Willingness, Int, UInt64) {
        (member.isFull ? 1 : 0, member.willingness, member.isPreferred ? 0 : 1, ~member.match.rawValue)
    }

    /// Whether transfers for this reason to all candidates have failed, and no candidate is still catching up.
    package func isExhausted(_ reason: Reason) -> Bool { attempts.contains { $0.reason == reason && $0.isExhausted } }

    /// Records that a leadership transfer has ended.
    ///
    /// - Returns: The reason for the transfer, or `nil` if a client requested the transfer.
    package mutating func end() -> Reason? { underWay.take() }
}
