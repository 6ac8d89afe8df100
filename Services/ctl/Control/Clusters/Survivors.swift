import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

/// The reachable members of a cluster, and the member that `server shrink` is to make the only member. Decides whether
/// shrinking is safe.
struct Survivors {
    let chosen: Survivor
    /// The reachable members that are not `lost`, sorted by name.
    private let all: [Survivor]
    private let answered: Set<NodeName>

    /// Selects the members of the chosen member's cluster from `servers`.
    ///
    /// - Parameter answered: the nodes that have responded with a list of their members.
    init(chosen: Survivor, among servers: [Survivor], answered: Set<NodeName> = []) {
        self.chosen = chosen
        self.answered = answered
        all = servers.filter { $0.cluster == chosen.cluster && !$0.isLost }.sorted { $0.id < $1.id }
    }

    var others: [Survivor] { all.filter { $0.uid != chosen.uid } }

    var leader: Survivor? { all.first(where: \.isLeader) }

    /// Whether any reachable member is the leader or knows of a leader.
    var isLed: Bool { all.contains { $0.leader != nil } }

    /// The members whose nodes have not responded.
    var silent: [ServerID] { best.members.filter { !answered.contains($0.node) } }

    /// The member with the most up-to-date log, compared by last term and then by last index. A deposed leader may have
    /// the longest log and still lack acknowledged entries.
    private var best: Survivor { all.reduce(chosen) { $0.end < $1.end ? $1 : $0 } }

    /// Whether enough voters are reachable to elect a leader, once any stopped voters are started. Membership is taken
    /// from the most up-to-date log, because a member may not know that it was removed.
    var areMajority: Bool { 2 * all.count { $0.isVoter && best.members.contains($0.id) } > best.voters }

    /// The reason why the cluster should not be shrunk to the chosen member; `nil` if shrinking is safe.
    var objection: String? {
        // Accept a cluster that has already been shrunk to this member, so that the command can be repeated.
        if chosen.voters == 1, chosen.isLeader { return nil }
        if let leader { return "\(leader.id) is the leader of the cluster" }
        if let follower = all.first(where: { $0.leader.map { !answered.contains($0.node) } ?? false }) {
            return "\(follower.id) follows the leader \(follower.leader.text), which this client can't reach"
        }
        if areMajority, best.voters > 1 {
            return "a majority is reachable and can elect a leader: "
                + all.map { "\($0.id) (\($0.state))" }.joined(separator: ", ")
        }
        guard best.uid != chosen.uid else { return nil }
        let (term, index) = best.end
        return "\(best.id) has a more recent Raft log (last entry \(index) in term \(term)): shrink to that member"
    }
}

extension Survivors {
    /// Asks all nodes for their members of the chosen member's cluster.
    ///
    /// - Parameter cluster: the cluster ID, which selects among clusters with the same name.
    /// - Throws: `FlotillaError` if the chosen member's node does not respond, or if any node denies the client
    ///   permission.
    init(choosing server: ServerID, of cluster: ClusterID?, _ client: FlotillaClient) async throws {
        let nodes = Set(try await client.nodes().map(\.name)).union([server.node]).sorted()
        let answers = try await inParallel(nodes) { node -> (node: NodeName, servers: [Survivor])? in
            do {
                return (node, try await client.survivors(named: ServerID(name: server.name, node: node)))
            } catch let error as FlotillaError where error.code != .forbidden {
                guard node == server.node else { return nil }
                throw FlotillaError(.unreachable, "node \(node): \(error.message)")
            }
        }.compactMap { $0 }
        let servers = answers.flatMap(\.servers)
        let named = servers.filter { $0.id == server && $0.cluster == cluster ?? $0.cluster }
        guard let chosen = named.first(where: { !$0.isLost }) ?? named.first else {
            throw FlotillaError(.unknownServer, "node \(server.node) has no running member \(server)")
        }
        self.init(chosen: chosen, among: servers, answered: Set(answers.map(\.node)))
    }
}
