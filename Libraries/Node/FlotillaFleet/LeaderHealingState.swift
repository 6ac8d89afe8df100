import FlotillaConsensus
import FlotillaWire

/// The state that a leader keeps during one term to heal its cluster, such as the progress of copies to new members.
package struct LeaderHealingState {
    /// The versions of the fleet state and of the cluster configuration from which a healing plan was computed.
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
        /// A measure of how far the new member has caught up, based on its match index and its applied index. The copy
        /// is making progress if the value exceeds all earlier values.
        case reached(UInt64)
        /// The copy is not expected to advance at the moment, for example because a snapshot is being installed.
        case waiting
        case hindered(reason: String)
    }

    private struct Copy {
        var furthest: UInt64 = 0
        var deadline: Instant
        var trouble = ""
        var isRefused = false
        /// Whether any of the cluster's data was copied to the new member. A failed attempt that copied nothing is
        /// cheap to repeat, so it is retried sooner.
        var hasBegun = true
        var share = Eligibility.Share.reserve
    }

    /// How long no new member is placed on a node after a copy to that node has stalled, as a multiple of `timeout`.
    private static let backOff = 10

    package let term: Term
    package var starved = StarvedMembers()
    private let since: Instant
    /// How long a copy to a new member may go without progress, and how long a new leader is exempt from leader
    /// balancing.
    private let timeout: Duration
    private var isChosen = false
    private var settled: (basis: Basis, until: Instant?)?
    private var copies: [ServerUID: Copy] = [:]
    private var avoided: [NodeID: (reason: String, until: Instant)] = [:]
    private var declined: [ServerUID: (until: Instant, appliesEntries: Bool)] = [:]
    private var blockage: String?
    private var cancellation: (text: String, until: Instant)?

    package init(term: Term, timeout: Duration, now: Instant) {
        self.term = term
        self.timeout = timeout
        since = now
    }

    // MARK: Plans

    /// Whether planning can be skipped, because the last plan found nothing to do, was computed from the same `basis`
    /// and has not expired.
    package func isSettled(on basis: Basis, at now: Instant) -> Bool {
        settled?.basis == basis && settled?.until.map { now < $0 } != false
    }

    /// Records that the healing plan computed from `basis` found nothing to do. The result expires after a few seconds
    /// if the passage of time or a change in free capacity could alter the plan.
    package mutating func settle(on basis: Basis, at now: Instant) {
        guard copies.isEmpty else { return }
        avoided = avoided.filter { now < $0.value.until }
        declined = declined.filter { now < $0.value.until }
        settled = (basis, blockage == nil && avoided.isEmpty && declined.isEmpty ? nil : now + timeout / 10)
    }

    package mutating func note(_ decision: MemberReplacementPlanner.Decision) {
        blockage = if case .blocked(let reason) = decision { reason } else { nil }
    }

    /// Returns why the latest copy to a new member was cancelled, or why no node accepts the next healing step. Returns
    /// `nil` if healing is not blocked.
    package func obstacle(at now: Instant) -> String? {
        cancellation.flatMap { now < $0.until ? $0.text : nil } ?? blockage
    }

    // MARK: Leadership

    /// Records that an operator has chosen this leader, which exempts it from automatic leader balancing.
    package mutating func choose() { isChosen = true }

    /// The time from which automatic balancing may transfer leadership away from this leader, or `nil` if an operator
    /// has chosen this leader.
    package var balancingBegins: Instant? { isChosen ? nil : since + timeout }

    /// Records whether a member has reported that it can become leader. If the member cannot, leader balancing skips
    /// that member for the duration of `timeout`.
    package mutating func note(_ member: ServerUID, canLead: Bool, appliesEntries: Bool = true, at now: Instant) {
        declined[member] = canLead ? nil : (now + timeout, appliesEntries)
    }

    package func declining(at now: Instant) -> Set<ServerUID> { Set(declined.filter { now < $0.value.until }.keys) }

    /// Returns whether a member has recently reported that it applies no entries.
    package func isHalted(_ member: ServerUID, at now: Instant) -> Bool {
        declined[member].map { now < $0.until && !$0.appliesEntries } ?? false
    }

    // MARK: New members

    /// Records that this leader has added a member.
    package mutating func beginCopy(to member: ServerUID, share: Eligibility.Share, at now: Instant) {
        copies[member] = Copy(deadline: now + timeout, share: share)
        (cancellation, blockage) = (nil, nil)
    }

    /// Returns how much of its node's capacity a new member may use.
    package func share(of member: ServerUID) -> Eligibility.Share { copies[member]?.share ?? .reserve }

    /// Updates the progress of the copies to new members. `newcomers` must list all new members of the cluster, because
    /// copies to unlisted members are no longer tracked.
    package mutating func observe(_ newcomers: [(member: Member, progress: Progress)], at now: Instant) {
        let earlier = exchange(&copies, with: [:])
        for (member, progress) in newcomers {
            var copy = earlier[member.uid] ?? Copy(deadline: now + timeout)
            switch progress {
            case .reached(let position) where position > copy.furthest:
                (copy.furthest, copy.deadline, copy.isRefused, copy.hasBegun) = (position, now + timeout, false, true)
            case _ where copy.isRefused: break
            case .waiting: copy.deadline = now + timeout
            case .reached: copy.trouble = "\(member.id) makes no progress"
            case .hindered(let reason): copy.trouble = reason
            }
            copies[member.uid] = copy
        }
    }

    /// Records that a node has rejected a new member or its snapshot. The copy is considered stalled immediately.
    package mutating func noteRefusal(of member: ServerUID, reason: String, hasBegun: Bool, at now: Instant) {
        var copy = copies[member] ?? Copy(deadline: now)
        (copy.deadline, copy.trouble, copy.isRefused, copy.hasBegun) = (now, reason, true, hasBegun)
        copies[member] = copy
    }

    /// The new members whose copies should be cancelled, with the reasons.
    package func stalled(at now: Instant) -> [ServerUID: String] {
        copies.filter { $0.value.deadline <= now && !$0.value.trouble.isEmpty }.mapValues(\.trouble)
    }

    /// Records that the leader has removed a new member whose copy stalled. If the member's node is up, that node is
    /// avoided for a while.
    package mutating func cancelCopy(to member: Member, isNodeUp: Bool, at now: Instant) {
        guard let copy = copies.removeValue(forKey: member.uid) else { return }
        let text = "the copy to \(member.id.node) was cancelled, because \(copy.trouble)"
        cancellation = (text, now + timeout)
        if isNodeUp { avoided[member.nodeID] = (text, now + timeout * (copy.hasBegun ? Self.backOff : 1)) }
    }

    /// Temporarily excludes a node as a target for new members, because a healing step on that node could not be
    /// started.
    package mutating func avoid(_ node: NodeID, reason: String, at now: Instant) {
        avoided[node] = (reason, now + timeout)
    }

    /// Returns the nodes that are temporarily excluded as targets for new members, with the reasons.
    package func avoidedNodes(at now: Instant) -> [NodeID: String] {
        avoided.filter { now < $0.value.until }.mapValues(\.reason)
    }
}
