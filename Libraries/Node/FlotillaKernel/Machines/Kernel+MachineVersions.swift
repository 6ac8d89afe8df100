import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Decides which state machine version a cluster runs. The version is stored in the Raft log, never decreases, and is
/// the same on all members.
extension Kernel {
    /// Sends `peer` the names of this node's state machines, and the range of versions that this node supports for
    /// each.
    func sendMachineVersions(to peer: Peer) {
        let machines = registry.names.compactMap { name in
            registry.versions(of: name).map {
                PeerMessage.Machine(name: name, lowest: $0.lowerBound, highest: $0.upperBound)
            }
        }
        var rest = machines[...]
        while !rest.isEmpty {
            send(.machines(Array(rest.prefix(Limits.machinesPerFrame))), to: peer)
            rest = rest.dropFirst(Limits.machinesPerFrame)
        }
    }

    func receive(_ machines: [PeerMessage.Machine], from peer: Peer) {
        guard peer.machines.count + machines.count <= Limits.machinesPerNode else { return }
        for machine in machines { peer.machines[machine.name] = machine.lowest...machine.highest }
        versionNews += 1
    }

    /// Returns the state machine version that the cluster of the leader `server` should run from now on. The result is
    /// never lower than the current version.
    ///
    /// A leader that does not support the current version keeps that version, and remains leader only until another
    /// member can take over. The other members may support the current version, and would halt on a different version.
    /// Only a new Raft log may start at the lowest version that its leader supports.
    func versionToRun(_ server: HostedServer) -> MachineVersion {
        let name = server.creation.machine
        guard let own = registry.versions(of: name),
            own.contains(server.machineVersion) || server.core.lastIndex <= LogIndex(1)
        else { return server.machineVersion }
        var version = own.upperBound
        let least = max(server.machineVersion, own.lowerBound)
        if configuration.machineUpgrade == .manual {
            version = min(version, approvals.version(of: name) ?? own.lowerBound)
        }
        if configuration.machineUpgrade != .quorum {
            for member in server.core.configuration.members where member.uid != server.uid {
                guard let highest = highestVersion(on: member.nodeID, for: server) else { return least }
                version = min(version, highest)
            }
        }
        return max(version, least)
    }

    /// Returns the highest version of the member's state machine that `node` supports, or `nil` if the version is
    /// unknown.
    ///
    /// An existing cluster treats the version of a node that is down as unknown, because the node may return with older
    /// code. A new cluster uses the version that the node last announced, because the cluster would otherwise start at
    /// a version that the fleet stopped using long ago.
    private func highestVersion(on node: NodeID, for server: HostedServer) -> MachineVersion? {
        let name = server.creation.machine
        if let peer = peersByID[node], peer.isUp, let versions = peer.machines[name] { return versions.upperBound }
        return server.core.lastIndex <= LogIndex(1) && FormatRules(server.core.formatLevel).usesAnnouncedVersions
            ? roster[node]?.versions[name] : nil
    }

    /// Makes the leader `server` propose a higher state machine version as soon as the upgrade is permitted, so that a
    /// rolling upgrade completes without another election.
    ///
    /// A higher version prevents a rollback to the earlier code, so the leader must first have applied the existing log
    /// successfully.
    func raiseVersion(of server: HostedServer) {
        guard server.core.role == .leader, server.core.readyToServe, server.core.transferTarget == nil,
            server.core.endIndex == nil, !server.core.isRetiring, server.applied >= server.versionProposedAt,
            server.failure == nil, server.appliedTerm == server.core.term
        else { return }
        // Skip the check unless its inputs have changed, because it runs every second for thousands of clusters and its
        // result rarely changes.
        guard server.versionNewsSeen != versionNews || server.isVersionUndecided else { return }
        server.isVersionUndecided = false
        let version = versionToRun(server)
        guard version > server.machineVersion else {
            server.versionNewsSeen = versionNews
            return
        }
        guard case .success(let index) = server.core.propose(count: 1) else { return }
        server.versionProposedAt = index
        appendNoop(naming: version, at: index, for: server)
        markDirty(server)
    }
}
