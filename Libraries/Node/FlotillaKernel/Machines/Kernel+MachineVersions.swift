import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Which version of its machine a cluster runs. The version is in the log, only rises, and is the same on all members.
extension Kernel {
    /// Tells another node which versions of which machines this one has.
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

    /// The version that a cluster should run from here on, as far as its leader knows; never less than it runs.
    ///
    /// A leader whose own code can't run the cluster's version leads only until another member can. It changes nothing:
    /// the others may be able to run that version, and would halt on another one. Only a new log may begin with the
    /// lowest version that its leader can run.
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

    /// A node that is down may come back with old code, so a running cluster waits for it. A new log goes by what the node has
    /// last announced: otherwise it would begin with a version that the fleet has long left behind.
    private func highestVersion(on node: NodeID, for server: HostedServer) -> MachineVersion? {
        let name = server.creation.machine
        if let peer = peersByID[node], peer.isUp, let versions = peer.machines[name] { return versions.upperBound }
        return server.core.lastIndex <= LogIndex(1) && FormatRules(server.core.formatLevel).usesAnnouncedVersions
            ? roster[node]?.versions[name] : nil
    }

    /// Has the cluster run a higher version as soon as it may, so that a rolling upgrade needs no election at its end.
    ///
    /// A higher version ends the way back to the earlier code. So the leader's code must have applied the log first.
    func raiseVersion(of server: HostedServer) {
        guard server.core.role == .leader, server.core.readyToServe, server.core.transferTarget == nil,
            server.core.endIndex == nil, !server.core.isRetiring, server.applied >= server.versionProposedAt,
            server.failure == nil, server.appliedTerm == server.core.term
        else { return }
        // Thousands of clusters are asked each second, and the answer hardly ever changes.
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
