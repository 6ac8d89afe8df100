import FlotillaConsensus
import FlotillaWire

/// The state that a leader keeps during one term to heal its cluster, such as the progress of copies to new members.
package struct LeaderHealingState {
    /// What a plan was made from.
    package struct Basis: Equatable {
        private let fleet: Int
        private let configuration: LogIndex

        package init(fleet: Int, configuration: LogIndex) {
            self.fleet = fleet
            self.configuration = configuration
        }
    }

    /// The state of the copy to a new member.
    package enum Progress {
        /// The copy makes progress as long as this number exceeds all earlier numbers.
        case reached(UInt64)
        /// The position is not expected to rise now, for example while a snapshot is installed.
        case waiting
        case hindered(reason: String)
    }

    private struct Copy {
        var furthest: UInt64 = 0
        var deadline: Instant
        var trouble = ""
        var isRefused = false
        /// An attempt that has copied nothing is cheap to repeat.
        var hasBegun = true
        var mayUseReserve = true
    }

    /// How long a node gets no further member after a copy has stalled there, as a multiple of `patience`.
    private static let backOff = 10

    package let term: Term
    package var starved = StarvedMembers()
    private let since: Instant
    /// How long a new member may make no progress, and how long a new leader is left alone.
    private let patience: Duration
    private var isChosen = false
    private var settled: (basis: Basis, until: Instant?)?
    private var copies: [ServerUID: Copy] = [:]
    private var avoided: [NodeID: (reason: String, until: Instant)] = [:]
    private var declinedUntil: [ServerUID: Instant] = [:]
    private var blockage: String?
    private var cancellation: (text: String, until: Instant)?

    package init(term: Term, patience: Duration, now: Instant) {
        self.term = term
        self.patience = patience
        since = now
    }

    // MARK: Plans

    /// Whether planning again would find nothing to do.
    package func isSettled(on basis: Basis, at now: Instant) -> Bool {
        settled?.basis == basis && settled?.until.map { now < $0 } != false
    }

    /// Notes that there is nothing to do. If time or free capacity alone can change the plan, that holds for seconds only.
    package mutating func settle(on basis: Basis, at now: Instant) {
        guard copies.isEmpty else { return }
        avoided = avoided.filter { now < $0.value.until }
        declinedUntil = declinedUntil.filter { now < $0.value }
        settled = (basis, blockage == nil && avoided.isEmpty && declinedUntil.isEmpty ? nil : now + patience / 10)
    }

    package mutating func note(_ decision: MemberReplacementPlanner.Decision) {
        blockage = if case .blocked(let reason) = decision { reason } else { nil }
    }

    /// Why the latest copy was cancelled, or why no node accepts the next step.
    package func obstacle(at now: Instant) -> String? {
        cancellation.flatMap { now < $0.until ? $0.text : nil } ?? blockage
    }

    // MARK: Leadership

    /// An operator has chosen this leader, so it is not balanced away.
    package mutating func choose() { isChosen = true }

    /// From when on it may be balanced away; `nil` for never.
    package var balancingBegins: Instant? { isChosen ? nil : since + patience }

    /// Records whether a member could lead. A member that can't is passed over for a while.
    package mutating func note(_ member: ServerUID, canLead: Bool, at now: Instant) {
        declinedUntil[member] = canLead ? nil : now + patience
    }

    package func declining(at now: Instant) -> Set<ServerUID> { Set(declinedUntil.filter { now < $0.value }.keys) }

    // MARK: New members

    /// Records that this leader has added a member.
    package mutating func beginCopy(to member: ServerUID, mayUseReserve: Bool, at now: Instant) {
        copies[member] = Copy(deadline: now + patience, mayUseReserve: mayUseReserve)
        (cancellation, blockage) = (nil, nil)
    }

    package func mayUseReserve(_ member: ServerUID) -> Bool { copies[member]?.mayUseReserve ?? true }

    /// Takes all new members of the cluster.
    package mutating func observe(_ newcomers: [(member: Member, progress: Progress)], at now: Instant) {
        let earlier = exchange(&copies, with: [:])
        for (member, progress) in newcomers {
            var copy = earlier[member.uid] ?? Copy(deadline: now + patience)
            switch progress {
            case .reached(let position) where position > copy.furthest:
                (copy.furthest, copy.deadline, copy.isRefused, copy.hasBegun) = (position, now + patience, false, true)
            case _ where copy.isRefused: break
            case .waiting: copy.deadline = now + patience
            case .reached: copy.trouble = "\(member.id) makes no progress"
            case .hindered(let reason): copy.trouble = reason
            }
            copies[member.uid] = copy
        }
    }

    /// The node of a new member has refused it or its snapshot, so the copy counts as stalled immediately.
    package mutating func noteRefusal(of member: ServerUID, reason: String, hasBegun: Bool, at now: Instant) {
        var copy = copies[member] ?? Copy(deadline: now)
        (copy.deadline, copy.trouble, copy.isRefused, copy.hasBegun) = (now, reason, true, hasBegun)
        copies[member] = copy
    }

    /// The new members whose copies should be cancelled, with the reasons.
    package func stalled(at now: Instant) -> [ServerUID: String] {
        copies.filter { $0.value.deadline <= now && !$0.value.trouble.isEmpty }.mapValues(\.trouble)
    }

    /// Records that the leader has removed a stalled member.
    package mutating func cancelCopy(to member: Member, isNodeUp: Bool, at now: Instant) {
        guard let copy = copies.removeValue(forKey: member.uid) else { return }
        let text = "the copy to \(member.id.node) was cancelled, because \(copy.trouble)"
        cancellation = (text, now + patience)
        if isNodeUp { avoided[member.nodeID] = (text, now + patience * (copy.hasBegun ? Self.backOff : 1)) }
    }

    /// Passes over a node to which a step could not be begun.
    package mutating func avoid(_ node: NodeID, reason: String, at now: Instant) {
        avoided[node] = (reason, now + patience)
    }

    /// The nodes that get no member for now, with the reasons.
    package func avoidedNodes(at now: Instant) -> [NodeID: String] {
        avoided.filter { now < $0.value.until }.mapValues(\.reason)
    }
}
