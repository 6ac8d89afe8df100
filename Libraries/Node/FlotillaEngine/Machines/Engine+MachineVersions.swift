import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Decides which state machine version a cluster runs. The version is stored in the Raft log, never decreases, and is
/// the same on all members.
extension Engine {
    /// Makes the leader `server` propose a higher state machine version as soon as the upgrade is permitted, so that a
    /// rolling upgrade completes without another election.
    ///
    /// A higher version prevents a rollback to the earlier code, so the leader must first have applied the existing log
    /// successfully.
    func raiseVersion(of server: HostedServer) {
        // Skip the check unless its inputs have changed, because it runs every second for thousands of clusters and its
        // result rarely changes.
        guard server.versionNewsSeen != versionNews || server.isVersionUndecided else { return }
        guard server.core.role == .leader, server.core.readyToServe, server.core.transferTarget == nil,
            server.core.endIndex == nil, !server.core.isRetiring, server.applied >= server.versionProposedAt,
            server.failure == nil, server.appliedTerm == server.core.term
        else { return }
        server.isVersionUndecided = false
        let version = delegate.versionToRun(server)
        guard version > server.machineVersion else {
            server.versionNewsSeen = versionNews
            return
        }
        guard case .success(let index) = server.core.propose(count: 1) else { return }
        server.versionProposedAt = index
        appendNoop(naming: version, at: index, for: server)
        markDirty(server)
    }

    /// Makes each leader ask the delegate again which version it should run.
    package func reconsiderVersions() { versionNews += 1 }
}
