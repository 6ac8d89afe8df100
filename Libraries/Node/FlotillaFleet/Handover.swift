import FlotillaConsensus
import FlotillaWire

/// Chooses the member that a leader asks to take over, and decides when it asks again.
package struct Handover {
    package enum Reason: Equatable {
        /// The leader can't apply committed entries.
        case cannotServe
        /// Its state differs from that of a majority.
        case differs
        /// Its disk takes longer than this.
        case slowDisk(limit: Duration)
        case noRoom
        /// Its node is drained, or leads only as a last resort.
        case unwilling
        /// It is the old member of a move.
        case moving
        /// Another voter has a better rank.
        case balance

        /// Whether the node's disk is to blame. An alert counts these.
        package var isOfDisk: Bool { if case .slowDisk = self { true } else { self == .noRoom } }
    }

    /// Another voter that is up.
    package struct Candidate {
        package var uid: ServerUID
        package var match = LogIndex.zero
        package var willingness = Willingness.willing
        package var isFull = false
        /// Whether it wins among members that are equally willing.
        package var isPreferred = false
        /// Whether it lacks committed entries, and whether it is getting a snapshot for them.
        package var isBehind = false
        package var isInstalling = false

        package init(uid: ServerUID) { self.uid = uid }
    }

    /// Decides whether a member can lead.
    package struct Fitness {
        /// Whether the member should campaign later than the others. An election never waits for more than this.
        package let isReluctant: Bool
        /// Whether a leader that could stay may hand over to the member.
        package let canLead: Bool

        package init(appliesEntries: Bool, isFull: Bool, hasUnfitDisk: Bool, seesQuorum: Bool) {
            isReluctant = !appliesEntries || isFull
            canLead = !isReluctant && !hasUnfitDisk && seesQuorum
        }
    }

    private struct Attempts {
        let reason: Reason
        let term: Term
        var lastAt: Instant
        /// The members that were asked in this round.
        var asked: [ServerUID] = []
        /// Whether a whole round was in vain, and no member is catching up that could take over afterwards.
        var isExhausted = false
        /// The sum of the candidates' match indexes when the last round ended.
        var matched: UInt64 = 0
    }

    /// At most one element for each reason.
    private var attempts: [Attempts] = []
    private var underWay: Reason?

    package init() {}

    /// Whether the pause after the last attempt is over. A server that leads again after it has handed over waits longer: the
    /// others are no better then, and leadership must not go round and round.
    package func isDue(_ reason: Reason, in term: Term, at now: Instant) -> Bool {
        guard let last = attempts.first(where: { $0.reason == reason }) else { return true }
        let (hasFailed, pause) = (last.term == term, now - last.lastAt)
        switch reason {
        case .cannotServe: return !hasFailed || pause >= .seconds(last.isExhausted && last.asked.count == 1 ? 10 : 1)
        case .differs, .moving: return !hasFailed
        case .slowDisk(let limit): return pause >= (hasFailed ? limit : limit * 10)
        case .noRoom: return pause >= .seconds(hasFailed ? 5 : 60)
        case .unwilling: return pause >= .seconds(5)
        case .balance: return pause >= .seconds(last.isExhausted ? 600 : 60)
        }
    }

    /// The member to ask now; `nil` if there is none, or if no attempt is due. All are asked once before any is asked again.
    package mutating func successor(
        for reason: Reason, among candidates: [Candidate], in term: Term, at now: Instant
    ) -> ServerUID? {
        // Only a leader that can't serve must remember that it has found nobody.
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

    /// Whether all members were asked in vain.
    package func isExhausted(_ reason: Reason) -> Bool { attempts.contains { $0.reason == reason && $0.isExhausted } }

    /// Called when a transfer has ended.
    ///
    /// - Returns: its reason; `nil` if a client has asked for it.
    package mutating func end() -> Reason? { underWay.take() }
}
