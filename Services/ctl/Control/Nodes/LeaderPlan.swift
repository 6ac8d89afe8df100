import FlotillaWire

/// A plan of leadership transfers between nodes.
struct LeaderPlan: Sendable {
    struct Move: Equatable, Sendable {
        var cluster: ClusterName
        var from: NodeName
        var to: NodeName
    }

    /// The planned leadership transfers, sorted by cluster name.
    var moves: [Move] = []
    /// The clusters whose leadership cannot be moved off the node because no other member is eligible, sorted by name.
    var stuck: [ClusterName] = []

    /// Plans to move all leadership off `node`. Each cluster goes to the follower whose node has the best leadership
    /// preference and, among those, the fewest leaders. Drained nodes are never chosen.
    init(away node: NodeName, in state: FleetState) {
        var counts = Dictionary(
            state.nodes.map { ($0.node.name, $0.servers.count { $0.state == "leader" }) }, uniquingKeysWith: max)
        let willingness = state.willingness
        for cluster in state.clusters where cluster.servers[node]?.state == "leader" {
            // If no follower is fully fit to be leader, choose among all followers, because the node is about to be
            // stopped.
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

    /// Plans to spread the leaders evenly over the nodes with the best leadership preference. If the nodes balance
    /// leaders automatically, the plan follows their choice where possible. Otherwise, it uses as few transfers as
    /// possible.
    init(evenlyIn state: FleetState) {
        var balancer = LeaderBalancer(state)
        while balancer.improve() {}
        moves = balancer.moves
    }
}

extension FleetState.Cluster {
    /// The nodes of the cluster's voting followers, sorted by name.
    var followers: [NodeName] { servers.filter { $0.value.state == "follower" }.keys.sorted() }
}

/// Returns the elements of `nodes` that have the best leadership preference, so last-resort nodes are returned only if
/// there is no alternative. Drained nodes are never returned.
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
    /// `links[a][b]` lists the clusters whose leadership could move from node `a` to node `b`. Outdated entries are
    /// removed lazily, in `canPass`.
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

    /// Moves one leadership from a node to another node that has at least two fewer leaders. If necessary, uses a chain
    /// of transfers through other nodes.
    ///
    /// - Returns: whether such a move was found.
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

    /// Returns the shortest chain of transfers from `source` to the reachable node with the fewest leaders, or `nil`
    /// unless that node has at least two fewer than `source`. Choosing a nearer node with more leaders would require
    /// another transfer later.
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
