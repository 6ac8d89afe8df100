import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaText
import FlotillaWire

extension NodeCommand {
    struct Status: OperatorCommand {
        static let configuration = CommandConfiguration(
            abstract: "Lists all nodes, or the missing and lagging members of one node.",
            discussion: """
                Each line shows a node's name, whether it is up, its zone, its numbers of members, leaders, missing \
                members and lagging ('behind') members, and its address. These labels may follow:

                leaving: The node is being decommissioned.
                empty: The node has been decommissioned.
                drained: The node was drained with 'flotilla node drain'.
                lastResort: Its members become leader only if no other member can.
                candidate: Its data directory is not the one that the fleet expects.
                N short: The node is the leader of N under-replicated clusters.
                N failing snapshots: N members cannot write a snapshot.

                If you specify a node, the command also lists each of its members that is missing, lagging or not \
                working, with the member's state or progress.
                """,
            aliases: ["list", "ls"])

        @Argument(help: ArgumentHelp("Show only this node and its unhealthy members.", valueName: "n1"))
        var node: String?
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            do { _ = try node.map { try NodeName($0) } } catch { throw ValidationError("\(error)") }
        }

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(ifGiven: node, context)
            let (state, ends) = try await global.withClient(context) { client in
                let first = try await client.fleetState()
                try await client.warnOfLostClusters(besides: first.clusters.map(\.name), silent: first.silent, context)
                let ends = NodeStatus.lackedEnds(in: first)
                guard !ends.isEmpty else { return (first, ends) }
                // Query again after a second, to distinguish entries that are merely in flight from a lagging member.
                try await Task.sleep(for: .seconds(1))
                return (try await client.fleetState(), ends)
            }
            if let name, !state.knows(name) { _ = try state.answer(of: name) }
            for node in state.silent where node.name == nil { context.errors.line("flotilla: \(node)") }
            for warning in state.warnings { context.errors.line("flotilla: \(VisibleText.line(warning))") }
            let all = NodeStatus.all(in: state, lackedBefore: ends).filter {
                name == nil || $0.name == name?.description
            }
            if global.output == .json { return try context.json(all) }
            for node in all {
                context.output.line(node.line)
                guard name != nil else { continue }
                for member in node.troubled {
                    context.output.line("  \(member.id)\t\(VisibleText.line(member.trouble))")
                }
            }
        }
    }
}

/// The status of one node, as `node status` prints it in text or JSON.
struct NodeStatus: Encodable {
    /// A member that is missing, lagging or not working.
    struct Member: Encodable {
        var id: String
        /// The problem, in a short phrase.
        var trouble: String
        /// The number of entries in the leader's log that the member lacks; omitted if unknown.
        var behind: UInt64?
    }

    var name: String
    var address: String?
    var up: Bool
    /// Whether any other node reports a connection to this node.
    var seen_by_peers: Bool
    /// Whether the node uses a data directory other than the one that the fleet expects.
    var candidate: Bool
    /// The number of under-replicated clusters whose leader is on this node.
    var short: Int
    /// How many of the node's members failed to write their last snapshot.
    var failing_snapshots: Int
    var zone: String?
    /// The node's decommissioning state: `active`, `leaving` or `empty`.
    var mark: String
    /// The node's leadership preference: `willing`, `lastResort` or `drained`; omitted if the node does not respond.
    var willingness: String?
    var members: Int
    var leaders: Int
    /// How many of the node's members are absent, lost, halted or stopped.
    var missing: Int
    var troubled: [Member]

    /// A member that lags by at most this many log entries is reported as lagging only if it still lacks those entries
    /// a second later.
    private static let toleratedLag: UInt64 = 1_000

    var line: String {
        let notes = [
            mark == "active" ? nil : mark, willingness == "willing" ? nil : willingness, candidate ? "candidate" : nil,
            short > 0 ? "\(short) short" : nil,
            failing_snapshots > 0 ? failing_snapshots.counted("failing snapshot") : nil,
        ].compactMap { $0 }
        return
            ([
                name, up ? "up" : seen_by_peers ? "unreachable from here" : "down", zone ?? "-",
                "\(members.counted("member"))", "\(leaders.counted("leader"))",
                "\(missing) missing", "\(troubled.count { $0.behind ?? 0 > 0 }) behind", address ?? "-",
            ] + notes).joined(separator: "\t")
    }

    /// Returns, for each running member that is not fully caught up, the last index that it still has to reach.
    static func lackedEnds(in state: FleetState) -> [ServerUID: UInt64] {
        var ends: [ServerUID: UInt64] = [:]
        for cluster in state.clusters {
            guard let end = end(of: cluster) else { continue }
            for server in cluster.servers.values where follows(server) && server["durable_index"] ?? 0 < end {
                ends[server.uid] = end
            }
        }
        return ends
    }

    /// Returns the last index of the leader's log or, without a leader, the highest commit index that any member
    /// reports.
    private static func end(of cluster: FleetState.Cluster) -> UInt64? {
        cluster.leading?["last_index"] ?? cluster.servers.values.compactMap { $0["commit_index"] }.max()
    }

    private static func follows(_ server: NodeOverview.Server) -> Bool {
        server.isServing || server.state == "nonVoter"
    }

    /// Returns the status of all nodes, including unreachable nodes and nodes that appear only in cluster
    /// configurations.
    static func all(in state: FleetState, lackedBefore ends: [ServerUID: UInt64]) -> [NodeStatus] {
        // Ignore clusters that have only `lost` or removed members, because their configurations may list nodes that no
        // longer exist.
        let living = state.clusters.filter(\.hasMemberServer)
        let named = living.flatMap { $0.members.map(\.node) }
        let names = Set(state.nodes.map(\.node.name)).union(state.silent.compactMap(\.name)).union(named)
        var clusters: [NodeName: [FleetState.Cluster]] = [:]
        for cluster in state.clusters {
            for member in cluster.members where cluster.hasMemberServer || cluster.servers[member.node]?.state == "lost"
            {
                clusters[member.node, default: []].append(cluster)
            }
        }
        return names.sorted().map { NodeStatus($0, clusters[$0] ?? [], in: state, ends) }
    }

    private init(_ name: NodeName, _ clusters: [FleetState.Cluster], in state: FleetState, _ ends: [ServerUID: UInt64])
    {
        let overview = state.overview(of: name)
        self.name = name.description
        up = overview != nil
        seen_by_peers = state.nodes.contains { $0.peers.contains { $0.name == name && $0.isUp } }
        candidate = overview.map(state.isCandidate) ?? false
        short = overview?.servers.count { $0["short"] == 1 } ?? 0
        failing_snapshots = overview?.servers.count { $0["snapshot_failing"] == 1 } ?? 0
        address = (overview?.node.address ?? state.silent.first { $0.name == name }?.address)?.description
        zone = state.zone(of: name).flatMap { $0.isEmpty ? nil : $0 }
        mark = "\(state.mark(of: name))"
        willingness = overview.map { "\($0.willingness)" }
        members = clusters.count
        leaders = overview?.servers.count { $0.state == "leader" } ?? 0
        missing =
            overview == nil
            ? 0 : clusters.count { ["lost", "halted", "stopped"].contains($0.servers[name]?.state ?? "lost") }
        troubled = overview == nil ? [] : clusters.compactMap { Self.trouble(on: name, of: $0, ends) }
    }

    private static func trouble(
        on node: NodeName, of cluster: FleetState.Cluster, _ earlierEnds: [ServerUID: UInt64]
    ) -> Member? {
        let id = ServerID(cluster: cluster.name, node: node).description
        let end = end(of: cluster)
        guard let server = cluster.servers[node] else { return Member(id: id, trouble: "missing") }
        let durable = server["durable_index"] ?? 0
        let behind = end.map { $0 - min($0, durable) }
        let isCatchingUp = server.state == "promotable"
        if isCatchingUp || follows(server) {
            let isSlow = durable < earlierEnds[server.uid] ?? 0
            let snapshotFault = server["snapshot_failing"] == 1 ? server.note : nil
            guard let end, let behind, isCatchingUp || isSlow || behind > toleratedLag else {
                return snapshotFault.map { Member(id: id, trouble: $0) }
            }
            let lag = "\(isCatchingUp ? "being repaired: " : "")has \(durable) of \(end) entries"
            return Member(id: id, trouble: snapshotFault.map { "\(lag); \($0)" } ?? lag, behind: behind)
        }
        let note = server.note.isEmpty ? "" : ": \(server.note)"
        return Member(id: id, trouble: "\(server.state)\(note)", behind: behind)
    }
}
