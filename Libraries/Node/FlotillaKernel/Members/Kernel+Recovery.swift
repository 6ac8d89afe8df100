import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Restores the kernel's state of the members that the engine starts.
extension Kernel {
    /// Starts a member that was found on disk, or quarantines the member if its Raft log is inconsistent.
    func recover(_ recovered: RecoveredServer) {
        let creation = recovered.creation
        let inconsistency = engine.recover(recovered) { server, state in
            resumeStaging(of: server)
            server.fleet.excluded = Self.excluded(in: state, of: creation.clusterID)
            server.fleet.isShrinkPending = !server.fleet.excluded.isEmpty
        }
        guard let inconsistency else { return }
        quarantine(
            LostServer(uid: creation.uid, creation: creation, corruption: nil),
            because: "its Raft log is inconsistent: \(inconsistency)")
    }

    /// Hides a member that the engine is about to add, if the member is part of an unfinished restore.
    ///
    /// - Parameter staging: The state of a new restore. Without it, the member's configuration decides.
    func resumeStaging(of server: HostedServer, _ staging: Staging? = nil) {
        guard let staging = staging ?? recoveredStaging(of: server.creation, with: server.core.configuration) else {
            return
        }
        server.fleet.staging = staging
        engine.expose(server, as: .hidden)
        restoredServers.append(server)
        hasOpenRestores = true
    }
}
