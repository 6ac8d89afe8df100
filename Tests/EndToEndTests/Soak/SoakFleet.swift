import FlotillaClient
import FlotillaWire
import Foundation

/// The fixture of the fleet soak test: six nodes in three zones, an archiver, and the test's model of their clusters.
@MainActor final class SoakFleet {
    /// The clusters that the archiver backs up. The operators never delete them.
    static let archived = ["base-a", "base-b"]

    /// The nodes' options. Small files make the nodes take and send snapshots often. Automatic rebuilding is off, so
    /// that only `node rebuild` replaces members. Long disk stalls are allowed, because the test host may be busy.
    nonisolated static let flags = [
        "--command-max-bytes", "65536", "--wal-max-size-bytes", "1048576", "--snapshot-interval-bytes", "65536",
        "--log-tail-entries", "32", "--rebuild-after-seconds", "0", "--disk-hang-limit-seconds", "300",
    ]

    let stage: SoakStage
    /// The clients that the clusters' writers and readers use.
    let clients: [FlotillaClient]
    let archiver: ProgramProcess
    /// The clusters that were started successfully and have not been deleted.
    private(set) var clusters: [SoakCluster] = []
    /// The IDs of the clusters that an operator has begun to delete.
    var endedIdentities: Set<String> = []
    /// The names of deleted clusters, which later starts may reuse.
    var freeNames: [String] = []
    /// The names for which a failed command may have left a cluster or members. `SoakInspector` deletes those
    /// leftovers.
    var abandonedNames: Set<String> = []
    /// The names of clusters whose start was reported to have had no effect, each with the command's output.
    var refusedStarts: [String: String] = [:]

    /// Tracks the running commands that create a cluster.
    let starts = SoakActivity()
    /// Tracks the running commands that move members.
    let moves = SoakActivity()
    /// Tracks the nodes with an empty data directory that have not connected to the fleet yet. Such a node joins
    /// whichever fleet it reaches first.
    let arrivals = SoakActivity()
    /// Tracks the nodes of another fleet that are running at the address of one of this fleet's nodes.
    let strangers = SoakActivity()

    private var namesGiven = 0

    var journal: SoakJournal { stage.journal }
    var nodes: [SoakNode] { stage.nodes }

    /// Starts the nodes, the archived clusters and the archiver.
    init(on stage: SoakStage) async throws {
        self.stage = stage
        let ports = try await stage.allocatePorts(6)
        let peers = ports.indices.map { "n\($0 + 1)=\(ports[$0].address)" }
        for (position, own) in ports.enumerated() {
            let others = peers.filter { $0 != peers[position] }.flatMap { ["--peer", $0] }
            let flags = ["--zone", "zone-\(position % 3)"] + others
            stage.nodes.append(try Self.makeNode("n\(position + 1)", at: own, flags: flags, on: stage))
        }
        try await stage.run(stage.nodes.map { node in { try await node.start() } })
        clients = try [0, 2, 4].map(stage.makeClient)
        let commands = SoakCommandLine(stage: stage, user: "setup")
        archiver = try stage.startProgram(
            "flotilla-archiver",
            [
                "run", "--endpoints", commands.endpoints, "--database", Self.database(on: stage), "--interval", "10",
                "--clusters", Self.archived.joined(separator: ","),
            ])
        for node in nodes {
            try await journal.wait(until: "\(node.name) meets all nodes", about: node.name) {
                await node.overviewIfUp()?.peers.count(where: \.isUp) == nodes.count - 1
            }
        }
        for (name, members) in zip(Self.archived, ["n1,n2,n3", "n4,n5,n6"]) {
            let started = try await commands.noted(
                "flotilla", ["cluster", "start", name, "--members", members],
                options: ["--endpoints", commands.endpoints, "--timeout", "120", "--output", "json"])
            try adopt(name, id: try started.json(SoakViews.Started.self).cluster)
        }
    }

    static func makeNode(
        _ name: String, at ports: SoakNode.Ports, flags: [String], settings: [String] = flags, on stage: SoakStage
    ) throws -> SoakNode {
        try SoakNode(name, ports: ports, program: "flotilla-node", in: stage.directory, journal: stage.journal) {
            ["--name", name, "--listen", "\(ports.listen)", "--advertise", "\(ports.address)", "--data-dir", $0]
                + (settings + flags).withoutOverriddenOptions
        }
    }

    /// The path of the archive.
    static func database(on stage: SoakStage) -> String {
        stage.directory.appending(path: "archive.db").path(percentEncoded: false)
    }

    // MARK: Clusters

    /// Returns a new cluster name. No name is a prefix of another, so a search of the logs finds only one cluster.
    func newName() -> String {
        namesGiven += 1
        return "c\(1_000 + namesGiven)"
    }

    /// Adds a newly started cluster to the test's model, and starts its writer and reader.
    @discardableResult
    func adopt(_ name: String, id: String) throws -> SoakCluster {
        let cluster = try SoakCluster(
            name, id: id, writer: clients[namesGiven % clients.count],
            reader: clients[(namesGiven + 1) % clients.count], on: stage)
        clusters.append(cluster)
        return cluster
    }

    func remove(_ cluster: SoakCluster) { clusters.removeAll { $0 === cluster } }

    func cluster(named name: String) -> SoakCluster? { clusters.first { $0.name == name } }

    /// Returns the members of a cluster, including every change that was committed before this call. Also checks that
    /// the cluster has not shrunk (invariant 2), and has no member on a node that was declared empty (invariant 4).
    ///
    /// A deposed leader may respond to `member list`, so this waits for a new write and ignores lists from an earlier
    /// term.
    ///
    /// - Returns: `nil` if an operator is deleting the cluster.
    func members(of cluster: SoakCluster) async throws -> SoakViews.Members? {
        let (name, leastSize, begun) = (cluster.name, cluster.leastSize, cluster.begun)
        let empty = nodes.filter(\.isDeclaredEmpty)
        try await journal.wait(until: "\(name) acknowledges a write", about: name) {
            cluster.isEnding || cluster.hasWritten(after: begun)
        }
        let term = cluster.term
        var answer: SoakViews.Members?
        try await journal.wait(until: "the leader of \(name) lists its members", about: name) {
            guard !cluster.isEnding else { return true }
            let listed = try await SoakCommandLine(stage: stage, user: "").look("member", "list", "--cluster", name)
            answer = listed.succeeded ? try listed.json(SoakViews.Members.self) : nil
            return answer.map { $0.term >= term } ?? false
        }
        guard !cluster.isEnding, let list = answer else { return nil }
        guard list.size >= min(leastSize, cluster.leastSize) else {
            throw SoakFailure("invariant 2: the size of \(name) has fallen below \(leastSize): \(list)", about: name)
        }
        for node in empty where node.isDeclaredEmpty && list.member(on: node.name) != nil {
            throw SoakFailure("invariant 4: \(node.name) has a member after \"has no members\": \(list)", about: name)
        }
        return list
    }

    /// Returns whether every member that a cluster's configuration places on `node` is a voter and exists on that node.
    func hasAllServers(_ node: SoakNode) async throws -> Bool {
        for cluster in clusters {
            guard let member = try await members(of: cluster)?.member(on: node.name) else { continue }
            let servers = try await node.overview().servers
            guard member.role == "voter", servers.contains(where: { "\($0.uid)" == member.uid }) else { return false }
        }
        return true
    }

    /// Erases the data directory of a stopped node, starts the node, and waits until it has connected to the fleet.
    func startAsNew(_ node: SoakNode) async throws {
        try await journal.wait(until: "the other fleet is gone", about: node.name) { strangers.isIdle }
        try await arrivals.perform {
            journal.note("fault: \(node.name) starts with an empty disk")
            try node.eraseDisk()
            try await node.start()
            // Wait for two peers, because one of them may also be a new node that has not joined the fleet yet.
            try await journal.wait(until: "the new \(node.name) meets two nodes", about: node.name) {
                try await node.overview().peers.count(where: \.isUp) >= 2
            }
        }
    }
}
