import FlotillaConsensus
import FlotillaWire

/// Determines whether a node is ready, that is, whether it has a working member in every cluster that expects a member
/// on the node. A ready node normally stays ready until it restarts.
///
/// A node that has lost its data cannot know which clusters those are. While a client waits for readiness, the node
/// therefore asks all nodes for these clusters (its *duties*), in repeated rounds.
package struct Readiness {
    /// The readiness-related state of a member on this node.
    package struct Member {
        var id: ServerID
        var uid: ServerUID
        package var appliesEntries: Bool
        /// Whether the member has its intended role: it is a voter, or it is not currently due for promotion.
        var hasItsRole: Bool

        package init(id: ServerID, uid: ServerUID, appliesEntries: Bool, hasItsRole: Bool) {
            self.id = id
            self.uid = uid
            self.appliesEntries = appliesEntries
            self.hasItsRole = hasItsRole
        }
    }

    private struct Round {
        var deadline: Instant
        var asked: Set<NodeID> = []
        var answered: Set<NodeID> = []
        var duties: Set<Duty> = []
    }

    /// How long to wait for all nodes to report which clusters expect a member on this node, before asking them again.
    /// A request can be lost when its connection closes.
    private static let roundTimeout = Duration.seconds(10)
    /// How much each reported cluster adds to the delay before this node asks all nodes again which clusters expect a
    /// member here.
    private static let pausePerDuty = Duration.milliseconds(1)

    /// The reason why the node is not ready, or `nil` once the node is ready.
    package private(set) var obstacle: String? = "the other nodes have not responded yet"
    package private(set) var roundNumber: UInt64 = 0
    private var round: Round?
    private var nextRound = Instant(nanoseconds: 0)
    /// For each member, whether it has completed a linearizable read, which shows that it has caught up with its
    /// leader. `false` while the read is in progress.
    private var hasCaughtUp: [ServerUID: Bool] = [:]

    package init() {}

    /// Marks the node as not ready for a reason that does not concern a particular member, and cancels the current
    /// round of queries. For example, a node that has just joined a fleet is no longer ready.
    package mutating func block(_ reason: String) {
        obstacle = reason
        round = nil
    }

    // MARK: Rounds

    /// Returns the nodes in `up` that have not yet been asked in this round which clusters expect a member on this
    /// node. Starts a new round if one is due.
    package mutating func nodesToAsk(among up: [NodeID], at now: Instant) -> [NodeID] {
        if round?.deadline ?? nextRound <= now {
            round = Round(deadline: now + Self.roundTimeout)
            roundNumber += 1
        }
        return up.filter { round?.asked.insert($0).inserted == true }
    }

    package mutating func record(_ duties: [Duty], of number: UInt64, from node: NodeID) {
        guard number == roundNumber else { return }
        round?.answered.insert(node)
        round?.duties.formUnion(duties)
    }

    /// Ends the current round of queries if all nodes in `up` have responded.
    ///
    /// - Returns: The clusters that expect a member on this node, or `nil` if the round is not complete.
    package mutating func finishRound(of up: [NodeID], at now: Instant) -> [Duty]? {
        guard let ended = round, ended.answered.isSuperset(of: up) else { return nil }
        round = nil
        nextRound = now + min(.seconds(2), Self.pausePerDuty * (10 + ended.duties.count))
        return ended.duties.sorted { ($0.cluster, $0.member ?? .none) < ($1.cluster, $1.member ?? .none) }
    }

    /// Sets `obstacle` from the problems found with the members that this node is expected to host. The node is ready
    /// if `troubles` is empty.
    package mutating func conclude(_ troubles: [String]) {
        obstacle = troubles.first.map { troubles.count > 1 ? "\($0) (and \(troubles.count - 1) more)" : $0 }
    }

    // MARK: Members

    /// Returns whether the caller must start a linearizable read on a member to check that it has caught up. Returns
    /// `false` if such a read is in progress or has succeeded.
    package mutating func beginRead(on server: ServerUID) -> Bool {
        guard hasCaughtUp[server] == nil else { return false }
        hasCaughtUp[server] = false
        return true
    }

    package mutating func endRead(on server: ServerUID, succeeded: Bool) {
        hasCaughtUp[server] = succeeded ? true : nil
    }

    /// Returns why a member prevents the node from being ready, or `nil` if the member is ready.
    package func trouble(of member: Member) -> String? {
        guard member.appliesEntries else { return "\(member.id) applies no entries" }
        guard member.hasItsRole else { return "\(member.id) has no vote yet" }
        return hasCaughtUp[member.uid] == true ? nil : "\(member.id) has not caught up with a leader"
    }
}
