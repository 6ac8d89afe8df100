import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Which servers halt when their replies or states differ from those of a majority of their cluster's voters.
public enum HaltDiffering: String, Sendable, CaseIterable {
    /// Servers whose state machines come with Flotilla, which are known to be deterministic. This is the default.
    case shipped
    /// All servers.
    case all
    /// No server. Differences are only logged.
    case none
}

/// What is to happen to a server that differs from a majority.
struct Divergence {
    var failure: MachineFailure
    /// When it halts at the latest, even if it still leads; `nil` once it has halted.
    var haltsBy: Instant?
}

/// Servers that differ from a majority. Their state is wrong for good, and so may be each of their snapshots. Only a
/// new server that gets the leader's state can repair that. Their logs and votes are still right, so they halt but take
/// part in their clusters until they are replaced.
extension Kernel {
    /// Halts a server that differs from a majority, if the configuration says so. A leader hands over its leadership
    /// first.
    ///
    /// - Parameter majority: the members that agree.
    func halt(_ server: HostedServer, differingFrom majority: [ServerUID], _ difference: MemberDifference) {
        guard mustHalt(server), server.divergence == nil, server.failure == nil else { return }
        let message =
            "its state can't be trusted, since \(difference): memory is corrupted, or the state machine is not "
            + "deterministic"
        let timeout = configuration.raft.electionTimeout
        server.divergence = Divergence(
            failure: MachineFailure(index: server.applied.next, message: message), haltsBy: now + timeout + timeout)
        trackTimeouts(of: server)
        // With a handover, clients hardly notice that the leader halts.
        handOver(server, because: .differs) { $0.filter { majority.contains($0.uid) } }
        // Another transfer may have been under way already, and is as good.
        if server.core.transferTarget == nil { haltDiffering(server) }
    }

    private func mustHalt(_ server: HostedServer) -> Bool {
        switch configuration.haltDiffering {
        case .shipped: registry.isProven(server.creation.machine)
        case .all: true
        case .none: false
        }
    }

    private func haltDiffering(_ server: HostedServer) {
        guard let divergence = server.divergence else { return }
        server.divergence?.haltsBy = nil
        if server.failure == nil { halt(server, divergence.failure, isLocal: true) }
        // The second time, a new server here would be no better: the node's memory may be broken.
        guard !replacedClusters.contains(server.creation.clusterID) else { return }
        requestReplacement(of: server, because: divergence.failure.message)
    }

    /// Halts servers that differ and no longer lead, or have led for too long.
    func checkDivergences() {
        for server in trackedServers where !server.isDeleted {
            guard let limit = server.divergence?.haltsBy else { continue }
            if server.core.role != .leader || limit <= now { haltDiffering(server) }
        }
    }
}
