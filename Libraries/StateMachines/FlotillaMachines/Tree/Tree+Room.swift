import FlotillaMachine
import FlotillaWire

/// The size of a tree, measured against its own limit and against those of its nodes.
extension Tree {
    /// About how much memory the state takes without its history.
    var liveBytes: Int { records.liveBytes + 128 * leases.count + 1_500 * triggers.count }

    var byteCount: Int { liveBytes + records.historyBytes }

    /// What counts toward `max-bytes`. History that always stays does not, or deleting would make no room.
    var usedBytes: Int { version == 0 ? byteCount : liveBytes + max(0, droppableBytes - leastHistoryBytes) }

    /// The changes of the newest revision alone never fill a tree, since nothing can drop them.
    var isFull: Bool {
        usedBytes > settings.maxBytes && (liveBytes > settings.maxBytes || history.kept < revision || needsSweep)
    }

    /// Refuses to grow a full tree.
    func checkRoom() throws(Refusal) {
        guard isFull else { return }
        throw Refusal(
            .full,
            "the tree is full: it has \(liveBytes) bytes and \(records.historyBytes) of history, the limit is "
                + "\(settings.maxBytes) (max-bytes)")
    }

    public var estimatedLiveBytes: Int? { byteCount }

    /// A delete takes memory until it is compacted. Each key counts with its delete, so that a full node can delete all keys.
    public var estimatedMemoryBytes: Int? { byteCount + records.keyBytes + 40 * records.keys.count }

    /// Puts do, in any branch of a transaction, and new leases.
    public func mayGrow(_ command: Command) -> Bool {
        switch command {
        case .perform(let operation): operation.mayPut
        case .grant: true
        default: false
        }
    }
}

extension Tree: MachineWithHistory {
    package static func historyBytes(in host: HostedMachine) -> Int {
        guard let tree = (host as? MachineHost<Tree>)?.state, tree.settings.historySeconds > 0 else { return 0 }
        return tree.droppableBytes
    }

    /// Compacts the older half of the revisions, once the last compaction has freed its memory.
    package static func dropHistory(in host: HostedMachine, effects: inout Effects) {
        guard let tree = (host as? MachineHost<Tree>)?.state, tree.history.kept == tree.history.compacted,
            tree.history.kept < tree.revision, !tree.needsSweep
        else { return }
        effects.append(Command.compact((tree.history.kept + tree.revision + 1) / 2))
    }
}

extension Tree.Operation {
    fileprivate var mayPut: Bool {
        switch self {
        case .put: true
        case .read, .delete: false
        case .transaction(let transaction): (transaction.success + transaction.failure).contains(where: \.mayPut)
        }
    }
}
