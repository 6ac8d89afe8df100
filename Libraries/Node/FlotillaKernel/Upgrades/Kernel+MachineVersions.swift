import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Chooses the state machine version of a cluster from the versions that the nodes of its members support.
extension Kernel {
    /// Sends `peer` the names of this node's state machines, and the range of versions that this node supports for
    /// each.
    func sendMachineVersions(to peer: Peer) {
        let machines = engine.registry.names.compactMap { name in
            engine.registry.versions(of: name).map {
                PeerMessage.Machine(name: name, lowest: $0.lowerBound, highest: $0.upperBound)
            }
        }
        var rest = machines[...]
        while !rest.isEmpty {
            engine.send(.machines(Array(rest.prefix(Limits.machinesPerFrame))), to: peer)
            rest = rest.dropFirst(Limits.machinesPerFrame)
        }
    }

    func receive(_ machines: [PeerMessage.Machine], from peer: Peer) {
        guard peer.fleet.machines.count + machines.count <= Limits.machinesPerNode else { return }
        for machine in machines { peer.fleet.machines[machine.name] = machine.lowest...machine.highest }
        engine.reconsiderVersions()
    }

    /// Returns the state machine version that the cluster of the leader `server` should run from now on. The result is
    /// never lower than the current version.
    ///
    /// A leader that does not support the current version keeps that version, and remains leader only until another
    /// member can take over. The other members may support the current version, and would halt on a different version.
    /// Only a new Raft log may start at the lowest version that its leader supports.
    package func versionToRun(_ server: HostedServer) -> MachineVersion {
        let name = server.creation.machine
        guard let own = engine.registry.versions(of: name),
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
        if let peer = peersByID[node], peer.isUp, let versions = peer.fleet.machines[name] {
            return versions.upperBound
        }
        return server.core.lastIndex <= LogIndex(1) && FormatRules(server.core.formatLevel).usesAnnouncedVersions
            ? roster[node]?.versions[name] : nil
    }
}
