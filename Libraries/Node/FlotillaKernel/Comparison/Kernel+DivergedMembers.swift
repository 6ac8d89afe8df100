import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// A policy that determines which members halt when their replies or state diverge from a majority of the voters.
///
/// A halted member stops applying commands, but continues to store log entries and to vote until it is replaced.
public enum HaltDiffering: String, Sendable, CaseIterable {
    /// Halts a diverging member only if it runs a built-in state machine, which is known to be deterministic. This is
    /// the default.
    case shipped
    /// Halts every diverging member, including members that run your own state machines.
    case all
    /// Reports divergence without halting any member.
    case none
}

/// The pending or completed halt of a member that has diverged from the majority.
struct Divergence {
    var failure: MachineFailure
    /// The deadline at which the member halts even if it is still the leader, or `nil` after it has halted.
    var haltsBy: Instant?
}

/// Handles members that have diverged from the majority.
///
/// The state of such a member is permanently wrong, and any of its snapshots may be wrong too. The only repair is a
/// replacement member that receives the leader's state. The member's Raft log and votes are still correct, so the
/// member halts but participates in its cluster until it is replaced.
extension Kernel {
    /// Halts a diverging member if `haltDiffering` requires it. A leader transfers leadership first.
    ///
    /// - Parameter majority: The members that agree with each other.
    func halt(_ server: HostedServer, differingFrom majority: [ServerUID], _ difference: MemberDifference) {
        guard mustHalt(server), server.divergence == nil, server.failure == nil else { return }
        let message =
            "its state can't be trusted, since \(difference): memory is corrupted, or the state machine is not "
            + "deterministic"
        let timeout = configuration.raft.electionTimeout
        server.divergence = Divergence(
            failure: MachineFailure(index: server.applied.next, message: message), haltsBy: now + timeout + timeout)
        trackTimeouts(of: server)
        // If this member is the leader, transfer leadership to a member of the majority first, so that the halt barely
        // affects clients.
        handOver(server, because: .differs) { $0.filter { majority.contains($0.uid) } }
        // Wait for any leadership transfer in progress, including a transfer that started for another reason.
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
        // Do not replace a cluster's member on this node twice. Repeated divergence may indicate faulty memory.
        guard !replacedClusters.contains(server.creation.clusterID) else { return }
        requestReplacement(of: server, because: divergence.failure.message)
    }

    /// Halts diverging members that are no longer leaders, or whose deadline for transferring leadership has passed.
    func checkDivergences() {
        for server in trackedServers where !server.isObsolete {
            guard let limit = server.divergence?.haltsBy else { continue }
            if server.core.role != .leader || limit <= now { haltDiffering(server) }
        }
    }
}
