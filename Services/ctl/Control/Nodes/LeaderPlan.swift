import FlotillaWire

/// A plan of leadership transfers between nodes.
struct LeaderPlan: Sendable {
    struct Move: Equatable, Sendable {
        var cluster: ClusterName
        var from: NodeName
        var to: NodeName
    }

    /// In order of the clusters' names.
    var moves: [Move] = []
    /// Clusters that the node leads because no other member can, in order of their names.
    var stuck: [ClusterName] = []

    /// Moves all leaders away from a node, each to the member whose node is the most willing and leads the fewest clusters.
    /// A drained node gets none.
    init(away node: NodeName, in state: FleetState) {
        var counts = Dictionary(
            state.nodes.map { ($0.node.name, $0.servers.count { $0.state == "leader" }) }, uniquingKeysWith: max)
        let willingness = state.willingness
        for cluster in state.clusters where cluster.servers[node]?.state == "leader" {
            // The node is about to stop, so any follower is better than none.
            let fit = mostWilling(state.successors(in: cluster), willingness)
            let able = fit.isEmpty ? mostWilling(cluster.followers, willingness) : fit
            guard let next = able.min(by: { (counts[$0] ?? 0, $0) < (counts[$1] ?? 0, $1) }) else {
                stuck.append(cluster.name)
                continue
            }
            counts[next, default: 0] += 1
            moves.append(Move(cluster: cluster.name, from: node, to: next))
        }
    }

    /// Spreads the leaders evenly over the most willing nodes. Where nodes balance leaders by themselves, it keeps
    /// to their choice as far as it can. Otherwise it makes as few moves as possible.
    init(evenlyIn state: FleetState) {
        var balancer = LeaderBalancer(state)
        while balancer.improve() {}
        moves = balancer.moves
    }
}

extension FleetState.Cluster {
    /// The nodes whose members vote and follow a leader, in order of their names.
    var followers: [NodeName] { servers.filter { $0.value.state == "follower" }.keys.sorted() }
}

/// Returns those of `nodes` that are the most willing to lead. Drained nodes are never included.
private func mostWilling(_ nodes: [NodeName], _ willingness: [NodeName: Willingness]) -> [NodeName] {
    let best = nodes.map { willingness[$0] ?? .willing }.min()
    return nodes.filter { willingness[$0] ?? .willing == best && best != .drained }
}

/// Balances leaders over the nodes step by step, and tracks which node leads each cluster in the plan.
private struct LeaderBalancer {
    private let nodes: [NodeName]
    private let clusters: [FleetState.Cluster]
    /// For each cluster, as indices into `nodes`: the voters that may lead, the original leader, and the planned
    /// leader.
    private var voters: [[Int]] = []
    private var first: [Int] = []
    private var leader: [Int] = []
    private var counts: [Int]
    /// `links[a][b]` lists the clusters that node `a` leads and node `b` could lead. Some entries are out of date.
    private var links: [[[Int]]]

    init(_ state: FleetState) {
        nodes = state.nodes.map(\.node.name)
        let positions = Dictionary(nodes.enumerated().map { ($1, $0) }, uniquingKeysWith: { first, _ in first })
        counts = Array(repeating: 0, count: nodes.count)
        links = Array(repeating: Array(repeating: [], count: nodes.count), count: nodes.count)
        clusters = state.clusters.filter { $0.leading != nil }
        let followsRanks = state.nodes.allSatisfy { $0["auto_heal"] == 1 }
        let willingness = state.willingness
        for cluster in clusters {
            let own = cluster.leading.flatMap { positions[$0.id.node] } ?? 0
            let able = mostWilling([nodes[own]] + state.successors(in: cluster), willingness).compactMap {
                positions[$0]
            }
            let ranked =
                followsRanks ? able.map { (Placement.rank(of: nodes[$0], for: cluster.name), $0) }.min(by: <)?.1 : nil
            let next = ranked ?? (able.contains(own) ? own : able.min { counts[$0] < counts[$1] } ?? own)
            voters.append(able)
            first.append(own)
            leader.append(next)
            note(leader.count - 1, ledBy: next)
        }
    }

    var moves: [LeaderPlan.Move] {
        clusters.indices.filter { first[$0] != leader[$0] }.map {
            LeaderPlan.Move(cluster: clusters[$0].name, from: nodes[first[$0]], to: nodes[leader[$0]])
        }
    }

    /// Shifts one leadership from a busy node to one that leads at least two clusters fewer. If necessary, it uses a
    /// chain of transfers through other nodes.
    ///
    /// - Returns: whether that was possible.
    mutating func improve() -> Bool {
        for source in nodes.indices.sorted(by: { (-counts[$0], $0) < (-counts[$1], $1) }) {
            guard let path = path(from: source) else { continue }
            for (from, to) in zip(path, path.dropFirst()) {
                guard let cluster = links[from][to].popLast() else { continue }
                leader[cluster] = to
                counts[from] -= 1
                note(cluster, ledBy: to)
            }
            return true
        }
        return false
    }

    private mutating func note(_ cluster: Int, ledBy node: Int) {
        counts[node] += 1
        for voter in voters[cluster] where voter != node { links[node][voter].append(cluster) }
    }

    /// Returns the chain of transfers to the reachable node that leads the fewest clusters; the shortest if there are
    /// several. A nearer node with more clusters would have to pass one on later.
    private mutating func path(from source: Int) -> [Int]? {
        var paths = [[source]]
        var seen: Set<Int> = [source]
        var next = 0
        while next < paths.count {
            let path = paths[next]
            next += 1
            let end = path[path.count - 1]
            for node in nodes.indices where !seen.contains(node) && canPass(from: end, to: node) {
                seen.insert(node)
                paths.append(path + [node])
            }
        }
        let best = paths.min { (counts[$0[$0.count - 1]], $0.count) < (counts[$1[$1.count - 1]], $1.count) }
        return best.flatMap { counts[$0[$0.count - 1]] <= counts[source] - 2 ? $0 : nil }
    }

    private mutating func canPass(from: Int, to: Int) -> Bool {
        while let last = links[from][to].last, leader[last] != from { links[from][to].removeLast() }
        return !links[from][to].isEmpty
    }
}
