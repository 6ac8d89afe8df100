import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A node's copy of the names that the fleet's trees have used, and whether that copy is saved.
struct TreeNameBook {
    private(set) var names: UsedTreeNames
    private var isSaved = true
    private var isSaving = false

    init(_ saved: UsedTreeNames?) { names = saved ?? UsedTreeNames() }

    /// Returns whether `other` had a new name.
    mutating func merge(_ other: UsedTreeNames) -> Bool {
        guard names.merge(other) else { return false }
        isSaved = false
        return true
    }

    /// Returns the names to write, or `nil` if they are saved or a write is running.
    mutating func beginSave() -> UsedTreeNames? {
        guard !isSaved, !isSaving else { return nil }
        (isSaved, isSaving) = (true, true)
        return names
    }

    mutating func saveEnded(succeeded: Bool) {
        isSaving = false
        if !succeeded { isSaved = false }
    }
}

/// Spreads the names of trees to all nodes, so that the fleet still knows a name after its tree was deleted or lost.
extension Kernel {
    /// The registry name of the built-in `Tree`, whose module is above the kernel.
    private static let treeMachine = "tree"

    /// Records the name of a member's cluster if the cluster is a tree whose start can no longer be abandoned.
    func recordTreeName(of server: HostedServer) {
        guard server.creation.machine == Self.treeMachine, server.core.commitIndex > .zero else { return }
        let used = UsedTreeNames(server.creation.clusterName, usedBy: server.clusterID)
        guard treeNames.merge(used) else { return }
        saveTreeNames()
        for peer in peers { send(.treeNames(used), to: peer) }
    }

    func sendTreeNames(to peer: Peer) {
        if !treeNames.names.isEmpty { send(.treeNames(treeNames.names), to: peer) }
    }

    func receive(_ names: UsedTreeNames) {
        if treeNames.merge(names) { saveTreeNames() }
    }

    func saveTreeNames() {
        if let names = treeNames.beginSave() { start(.noteTreeNames(names), of: .none, .treeNames) }
    }

    /// Handles the result of the job that saves the names. If the disk is full, the periodic checks retry the save.
    func treeNamesSaved(_ result: Result<StorageOutcome.Value, StorageError>) {
        guard case .failure(let error) = result else {
            treeNames.saveEnded(succeeded: true)
            return saveTreeNames()
        }
        treeNames.saveEnded(succeeded: false)
        if error.cause?.isOutOfSpace != true { endNode(because: error) }
    }
}
