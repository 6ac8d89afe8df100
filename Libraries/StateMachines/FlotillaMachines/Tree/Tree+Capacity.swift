import FlotillaMachine
import FlotillaWire

/// Size accounting for the tree's own limit and for the memory and disk limits of its nodes.
extension Tree {
    /// The approximate memory use of the state, excluding history.
    var liveBytes: Int { records.liveBytes + 128 * leases.count + 1_500 * triggers.count }

    var byteCount: Int { liveBytes + records.historyBytes }

    /// The size in bytes that is compared with `max-bytes`. In state machine version 1, the size excludes the history
    /// that is always retained (`leastHistoryBytes`), because otherwise deleting keys would free no capacity.
    var usedBytes: Int { version == 0 ? byteCount : liveBytes + max(0, droppableBytes - leastHistoryBytes) }

    /// Whether the tree exceeds `max-bytes`. The history of the newest revision alone never makes a tree full, because
    /// that history cannot be compacted.
    var isFull: Bool {
        usedBytes > settings.maxBytes && (liveBytes > settings.maxBytes || history.kept < revision || needsSweep)
    }

    /// Throws if the tree is full. Called before adding a value, a lease or a trigger.
    func checkCapacity() throws(Refusal) {
        guard isFull else { return }
        throw Refusal(
            .full,
            "the tree is full: it has \(liveBytes) bytes and \(records.historyBytes) of history, the limit is "
                + "\(settings.maxBytes) (max-bytes)")
    }

    public var estimatedLiveBytes: Int? { byteCount }

    /// The estimated memory use in bytes, including a reserve for deleting every key.
    ///
    /// A deletion uses memory until it is compacted. The reserve lets a node at its memory limit delete all keys.
    public var estimatedMemoryBytes: Int? { byteCount + records.keyBytes + 40 * records.keys.count }

    /// Returns `true` for a command that grants a lease or contains a put in any branch of a transaction.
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

    /// Appends a command that compacts the older half of the retained revisions. Does nothing until the previous
    /// compaction has finished freeing its memory.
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
