import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

// Restarts killed nodes, either with their existing data or with an empty data directory.
extension KernelFleet {
    /// Restarts a killed node from the records that were durable on its disk.
    ///
    /// - Parameters:
    ///   - corrupted: The members that recovery reports as having a corrupted file.
    ///   - refused: A member with a file that cannot be read at this start because of a file system error.
    ///   - closedFiles: The closed files of the node's write-ahead log.
    func restart(
        _ node: Node, corrupted: Set<ServerUID> = [], refusing refused: ServerUID? = nil,
        closedFiles: [WALFileContents] = []
    ) throws {
        let unread = corrupted.union([refused].compactMap { $0 })
        var replay = WALReplay()
        for record in node.log { try apply(record, to: &replay) }
        var recovered = RecoveredNode(nodeID: node.id)
        recovered.servers = replay.sortedServers.filter { !unread.contains($0.creation.uid) }
        recovered.lost =
            replay.nodeState.sortedLost.map {
                LostServer(uid: $0, creation: replay.nodeState.creation(of: $0), corruption: nil)
            }
            + unread.sorted().map { uid in
                let corruption = Corruption(
                    file: "a file", offset: 7, kind: .entryBody, server: uid, isRefusal: uid == refused)
                return LostServer(uid: uid, creation: replay.nodeState.creation(of: uid), corruption: corruption)
            }
        recovered.tombstones = replay.nodeState.sortedTombstones
        recovered.peers = replay.nodeState.sortedPeers
        recovered.closedFiles = closedFiles
        recovered.approvals = node.approvals
        (recovered.treeNames, recovered.restores) = (node.treeNames, node.restores)
        recovered.roster = node.roster
        recovered.formatLevel = node.formatLevel
        try start(node, recovered)
    }

    private func apply(_ record: WALRecord, to replay: inout WALReplay) throws {
        let content: WALReadRecord.Content
        if case .entries(let entries) = record {
            let append = AppendEntries(
                term: entries.lastTerm, previousIndex: entries.first.previous, previousTerm: .zero,
                commitIndex: .zero, count: entries.count)
            let read = try ReceivedEntries(entries.bytes, following: append)
            content = .entries(
                entries, runs: read.terms.map { ($0.first, $0.term) }, configurations: read.configurations)
        } else {
            content = .item(.record(record))
        }
        let corruption = replay.apply(WALReadRecord(content: content, offset: 0, checksum: 0))
        #expect(
            corruption == nil || record.uid.map { replay.nodeState.isDeleted($0) } ?? false,
            "\(String(describing: corruption))"
        )
    }

    /// Gives the nodes of a fleet that has not run yet the data directories of an unfinished upgrade from format level 0.
    func keepOriginalLevel() throws {
        configuration.machineUpgrade = .manual
        for node in nodes {
            kill(node)
            (node.roster, node.formatLevel) = (Roster(), .original)
        }
        for node in nodes { try restart(node) }
    }

    /// Restarts a killed node with an empty data directory. The node keeps its name and address, but gets the new ID
    /// `id`.
    func wipe(_ node: Node, as id: NodeID) throws {
        shelf[node.id] = (node.log, node.roster, node.formatLevel)
        node.id = id
        (node.log, node.roster, node.formatLevel) = ([], nil, .original)
        node.approvals = nil
        (node.treeNames, node.restores) = (nil, nil)
        try start(node, RecoveredNode(nodeID: id))
    }

    /// Restarts a killed node with the data directory `id`, which the node had before an earlier call to `wipe`.
    func restart(_ node: Node, as id: NodeID) throws {
        shelf[node.id] = (node.log, node.roster, node.formatLevel)
        node.id = id
        (node.log, node.roster, node.formatLevel) = try #require(shelf[id])
        try restart(node)
    }

    private func start(_ node: Node, _ recovered: RecoveredNode) throws {
        node.status = WALStatus()
        node.incarnation = Incarnation(node.incarnation.rawValue + 1)
        let identity = Hello.Node(id: node.id, name: node.name, incarnation: node.incarnation, address: node.address)
        node.kernel = try makeKernel(identity, recovered, nodes.count)
        node.isRunning = true
    }
}
