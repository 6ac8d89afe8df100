import FlotillaWire

/// Checks whether nodes can be stopped safely. Every cluster with a voter on those nodes must keep an up-to-date
/// majority, and that majority must be able to do whatever a majority can do now.
///
/// A shortage that a cluster already has is no obstacle, so a full fleet can be restarted with more capacity.
package struct StopCheck: Sendable {
    /// A cluster that would have no working majority, or would reject writes, while the nodes are stopped.
    package struct Obstacle: Equatable, Sendable, CustomStringConvertible {
        package enum Kind: Sendable {
            /// The cluster is configured with only one or two voters, and so needs all of them. Waiting does not remove
            /// such an obstacle.
            case smallCluster
            /// Like `smallCluster`, but the cluster is meant to have more voters, and the fleet has nodes for them.
            case growingCluster
            case noQuorum
            case noWrites
        }

        package var cluster: String
        package var reason: String
        package var kind: Kind

        package var isSmall: Bool { kind == .smallCluster || kind == .growingCluster }
        package var description: String { "\(cluster): \(reason)" }
    }

    package private(set) var obstacles: [Obstacle] = []
    /// The number of clusters whose leader is on one of the nodes.
    package let leaders: Int
    private let stopping: Set<NodeName>
    private let fleet: ObservedFleet

    /// Checks every cluster that has a voter on one of the nodes.
    ///
    /// - Parameter earlier: An observation from a moment before, or `fleet` itself. The other members must have applied
    ///   all entries that were committed by then. Later entries may still be in flight.
    package init(stopping: Set<NodeName>, in fleet: ObservedFleet, after earlier: ObservedFleet) {
        (self.stopping, self.fleet) = (stopping, fleet)
        leaders = stopping.flatMap { fleet[$0]?.servers ?? [] }.count { $0.status == .leader }
        let committed = Dictionary(
            earlier.clusters.compactMap { cluster in cluster.id.map { ($0, cluster.commitIndex) } },
            uniquingKeysWith: max)
        obstacles = fleet.clusters.filter(losesVoter).compactMap { cluster in
            obstacle(in: cluster, committed: cluster.id.flatMap { committed[$0] } ?? 0).map {
                Obstacle(cluster: "\(cluster.name)", reason: $0.reason, kind: $0.kind)
            }
        }
        if obstacles.allSatisfy(\.isSmall), let last = obstacleOfCatalogue { obstacles.append(last) }
    }

    private func losesVoter(_ cluster: ObservedCluster) -> Bool {
        cluster.servers.contains { server in
            // A member learns of its promotion later than its leader does.
            stopping.contains(server.id.node) && server.isRunning
                && (server.status != .nonVoter && server.status != .promotable
                    || cluster.seats.contains { $0.node == server.id.node && $0.isVoter })
        }
    }

    private func isDrained(_ node: NodeName) -> Bool { fleet[node]?[.drained] == 1 }

    /// An obstacle if the catalogue would be left without a majority. A catalogue with fewer than three voters is never
    /// an obstacle, because it loses its majority whichever voter stops.
    private var obstacleOfCatalogue: Obstacle? {
        let voting = fleet.nodes.filter { $0[.catalogueVote] == 1 }
        guard let voters = voting.first(where: { stopping.contains($0.node.name) })?[.catalogueVoters], voters >= 3
        else { return nil }
        let others = voting.count { !stopping.contains($0.node.name) && !isDrained($0.node.name) }
        guard others <= voters / 2 else { return nil }
        return Obstacle(
            cluster: "the catalogue of names",
            reason: "\(voters / 2 + 1) of \(voters) voters are needed, and \(others) would be left", kind: .noQuorum)
    }

    private func obstacle(in cluster: ObservedCluster, committed: UInt64) -> (reason: String, kind: Obstacle.Kind)? {
        let voters = cluster.seats.filter(\.isVoter)
        guard !voters.isEmpty else { return ("it has just been started", .noQuorum) }
        // A cluster whose voters are all halted serves nobody, and needs a restart with corrected code.
        if voters.allSatisfy({ cluster.server(on: $0.node)?.status == .halted }) { return nil }
        guard voters.count > 2 else {
            let intended = intendedVoters(of: cluster)
            guard intended <= 2 else {
                return ("only \(voters.count) of its \(intended) voters have their vote yet", .noQuorum)
            }
            let mayGrow = cluster.leader?[.short] == 1 && fleet.nodes.count > 2
            return (
                voters.count == 2 ? "it has only 2 voters" : "it has no other voter",
                mayGrow ? .growingCluster : .smallCluster
            )
        }
        guard let before = fleet.fitness(of: cluster) else { return ("it has no leader", .noQuorum) }
        let others = voters.map(\.node).filter { !stopping.contains($0) }
        let ready = others.filter { delay(of: $0, in: cluster, committed: committed) == nil }
        // Any ready voter that applies entries and reaches a majority may become the leader.
        let outcomes = ready.filter { cluster.server(on: $0)?.appliesEntries == true }.map { leader in
            ClusterFitness(voters) { seat in
                guard others.contains(seat.node), !isDrained(seat.node) else { return .absent }
                var fitness = fleet.fitness(on: seat.node, of: cluster, ledFrom: leader)
                fitness.isReached = fitness.isReached && ready.contains(seat.node)
                return fitness
            }
        }.filter { $0.can(.vote) }
        guard !outcomes.isEmpty else { return (missingQuorum(in: cluster, committed: committed), .noQuorum) }
        for after in outcomes {
            guard let lost = after.loss(since: before) else { continue }
            let unable = after.nodes { $0.isNodeReached && !$0.can(lost) }
            let causes = unable.map {
                "\(cluster.member(on: $0)) \(delay(of: $0, in: cluster, committed: committed) ?? lost.lack)"
            }
            return ("\(quorum(of: cluster)); \(causes.listed)", lost == .apply ? .noQuorum : .noWrites)
        }
        return nil
    }

    private func intendedVoters(of cluster: ObservedCluster) -> Int {
        let source = cluster.leader ?? cluster.servers.first { stopping.contains($0.id.node) }
        // If no member has reported the number, count every member that may become a voter.
        return source?[.intendedVoters].map { Int(clamping: $0) }
            ?? cluster.seats.count { cluster.server(on: $0.node)?.status != .nonVoter }
    }

    /// Returns why the member on a node could not take part in a majority at once, or `nil` if it could.
    private func delay(of node: NodeName, in cluster: ObservedCluster, committed: UInt64) -> String? {
        if isDrained(node) { return "is drained" }
        guard let server = cluster.server(on: node) else { return "is down or missing" }
        if server.status == .preCandidate || server.status == .candidate { return "has no leader" }
        guard [.leader, .follower, .halted].contains(server.status) else { return "is \(server.state)" }
        // A member on a full node cannot catch up. Such a member is an obstacle only if the cluster accepts writes now.
        guard server.soundIndex < committed, fleet.fitness(on: node, of: cluster, ledFrom: node).storesEntries else {
            return nil
        }
        let lag = committed - server.soundIndex
        return "is \(lag) \(lag == 1 ? "entry" : "entries") behind"
    }

    private func quorum(of cluster: ObservedCluster) -> String {
        let voters = cluster.seats.count(where: \.isVoter)
        // During a move, the old and the new voter together count as only one vote.
        let majority = cluster.seats.contains(where: \.sharesVote) ? (voters - 1) / 2 + 2 : voters / 2 + 1
        return "\(majority) of \(voters) voters are needed"
    }

    private func missingQuorum(in cluster: ObservedCluster, committed: UInt64) -> String {
        let others = cluster.seats.map(\.node).filter { !stopping.contains($0) }
        let causes = others.compactMap { node in
            let halt = cluster.server(on: node)?.status == .halted ? "is halted" : nil
            return (delay(of: node, in: cluster, committed: committed) ?? halt).map {
                "\(cluster.member(on: node)) \($0)"
            }
        }
        if !causes.isEmpty { return "\(quorum(of: cluster)); \(causes.listed)" }
        let canSuffice = ClusterFitness(cluster.seats) { others.contains($0.node) ? MemberFitness() : .absent }.can(
            .vote)
        return quorum(of: cluster)
            + (canSuffice ? ", and the others don't reach each other" : ", and \(others.count) would be left")
    }
}
