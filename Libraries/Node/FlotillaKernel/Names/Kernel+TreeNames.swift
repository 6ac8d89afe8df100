import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Spreads the names of trees to all nodes, so that the fleet still knows a name after its tree was deleted or lost.
extension Kernel {
    /// The registry name of the built-in `Tree`, whose module is above the kernel.
    private static let treeMachine = "tree"

    /// Records the name of a member's cluster if the cluster is a tree whose start can no longer be abandoned.
    func recordTreeName(of server: HostedServer) {
        guard server.creation.machine == Self.treeMachine, server.core.commitIndex > .zero, !server.isHidden else {
            return
        }
        let used = UsedTreeNames(server.creation.clusterName, usedBy: server.clusterID)
        guard treeNames.update({ $0.merge(used) }) else { return }
        saveTreeNames()
        for peer in peers { engine.send(.treeNames(used), to: peer) }
    }

    func sendTreeNames(to peer: Peer) {
        if !treeNames.value.isEmpty { engine.send(.treeNames(treeNames.value), to: peer) }
    }

    func receive(_ names: UsedTreeNames) {
        if treeNames.update({ $0.merge(names) }) { saveTreeNames() }
    }

    func saveTreeNames() {
        if let names = treeNames.beginSave() {
            engine.startJob(.noteTreeNames(names)) { [unowned self] in treeNamesSaved($0) }
        }
    }

    func treeNamesSaved(_ result: Result<StorageOutcome.Value, StorageError>) {
        do { if try treeNames.saveEnded(result) { saveTreeNames() } } catch { engine.endNode(because: error) }
    }
}
