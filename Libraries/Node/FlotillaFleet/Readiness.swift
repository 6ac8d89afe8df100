import FlotillaConsensus
import FlotillaWire

/// Whether a node does its part in every cluster that counts on it. Once it has, the node is ready until it restarts.
///
/// An empty node can't know those clusters. So all nodes are asked for them, in rounds, while a client waits.
package struct Readiness {
    /// A server of this node.
    package struct Member {
        var id: ServerID
        var uid: ServerUID
        package var appliesEntries: Bool
        /// Whether it has its vote, or is not to get one now.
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

    /// A question may be lost with its connection, so a round starts anew after this time.
    private static let roundPatience = Duration.seconds(10)
    /// The pause after a round, for each cluster in it.
    private static let pausePerDuty = Duration.milliseconds(1)

    /// What is missing; `nil` once the node is ready.
    package private(set) var obstacle: String? = "the other nodes have not responded yet"
    package private(set) var roundNumber: UInt64 = 0
    private var round: Round?
    private var nextRound = Instant(nanoseconds: 0)
    /// Whether a server has applied a commit index that it has fetched from its leader; `false` while it tries.
    private var hasCaughtUp: [ServerUID: Bool] = [:]

    package init() {}

    /// Notes what is missing before any cluster counts. A node that joins a fleet is not ready any more.
    package mutating func block(_ reason: String) {
        obstacle = reason
        round = nil
    }

    // MARK: Rounds

    /// Those of the nodes that must be asked now.
    package mutating func nodesToAsk(among up: [NodeID], at now: Instant) -> [NodeID] {
        if round?.deadline ?? nextRound <= now {
            round = Round(deadline: now + Self.roundPatience)
            roundNumber += 1
        }
        return up.filter { round?.asked.insert($0).inserted == true }
    }

    package mutating func record(_ duties: [Duty], of number: UInt64, from node: NodeID) {
        guard number == roundNumber else { return }
        round?.answered.insert(node)
        round?.duties.formUnion(duties)
    }

    /// Ends the round if all these nodes have answered.
    ///
    /// - Returns: the clusters that count on this node.
    package mutating func finishRound(of up: [NodeID], at now: Instant) -> [Duty]? {
        guard let ended = round, ended.answered.isSuperset(of: up) else { return nil }
        round = nil
        nextRound = now + min(.seconds(2), Self.pausePerDuty * (10 + ended.duties.count))
        return ended.duties.sorted { ($0.cluster, $0.member ?? .none) < ($1.cluster, $1.member ?? .none) }
    }

    /// Takes what is wrong with the members that a round has named.
    package mutating func conclude(_ troubles: [String]) {
        obstacle = troubles.first.map { troubles.count > 1 ? "\($0) (and \(troubles.count - 1) more)" : $0 }
    }

    // MARK: Members

    /// Whether the caller must begin a consistent read on a server.
    package mutating func beginRead(on server: ServerUID) -> Bool {
        guard hasCaughtUp[server] == nil else { return false }
        hasCaughtUp[server] = false
        return true
    }

    package mutating func endRead(on server: ServerUID, succeeded: Bool) {
        hasCaughtUp[server] = succeeded ? true : nil
    }

    /// Why a member is not sound; `nil` if it is.
    package func trouble(of member: Member) -> String? {
        guard member.appliesEntries else { return "\(member.id) applies no entries" }
        guard member.hasItsRole else { return "\(member.id) has no vote yet" }
        return hasCaughtUp[member.uid] == true ? nil : "\(member.id) has not caught up with a leader"
    }
}
