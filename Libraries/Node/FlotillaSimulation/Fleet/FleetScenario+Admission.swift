import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Checks the limits on restores and repairs in a fleet that has healed.
extension FleetScenario {
    /// Restores a copy of a large cluster on a host with a memory limit. The host's other clusters must be able to grow
    /// throughout, and a restore that does not fit must leave nothing behind.
    func tryRestore() {
        let hosts = truth.running.filter { host in
            world.computers[host].memoryBytes != nil
                && world.computers[host].serving?.kernel?.engine.capacityShortage == nil
        }
        guard let host = pick(hosts), let cluster = pick(clusters.filter { truth.stateBytes[$0, default: 0] > 0 }),
            var copy = snapshot(of: cluster)
        else { return }
        let computer = world.computers[host]
        world.scenariosHeld += 1
        let member = Member(
            id: ServerID(cluster: world.scenarioName, node: computer.name),
            uid: ServerUID(high: random.bits(), low: random.bits() | 1), nodeID: computer.lastNodeID,
            address: computer.address, role: .nonVoter)
        let request = ArchiveRequest.RestoreServer(
            cluster: ClusterID(high: random.bits(), low: random.bits() | 1), name: world.scenarioName, uid: member.uid,
            machine: Ballast.name, machineConfiguration: copy.machineConfiguration, timeoutMilliseconds: 5_000)
        do { try copy.prepare(for: request.cluster, on: member, salt: random.bits()) } catch {
            return world.fail(.client, "a snapshot can't be rewritten: \(error)")
        }
        world.checker.copies(cluster, to: request.cluster, through: copy.name.index)
        world.checker.departures.permit(member.uid)
        guard world.answer(to: .archive(.restoreServer(request)), of: host, by: client) == .done else { return }
        let part = ArchiveRequest.restorePart(
            member.uid, copy.name, .file(offset: 0), copy.part(at: .file(offset: 0), bytes: 1 << 20))
        let response = world.answer(to: .archive(part), of: host, by: client)
        world.wait(FleetTruth.second / 4)
        guard let kernel = computer.serving?.kernel else { return }
        if let shortage = kernel.engine.capacityShortage {
            return world.fail(.sparedClusters, "after a restore on \(computer.name): \(shortage)")
        }
        if case .error(let error)? = response, error.code == .noRoom {
            world.report.count("restores that do not fit")
            if kernel.engine.hasAnything(of: request.cluster) {
                world.fail(.sparedClusters, "\(member.id) is left after: \(error)")
            }
        } else {
            world.report.count("restores that fit")
            _ = world.delete(member.uid, of: world.scenarioName, on: host, client)
        }
    }

    private func snapshot(of cluster: ClusterID) -> ClusterCopy? {
        guard let (host, leader) = world.leader(of: cluster),
            world.answer(to: .takeSnapshot(leader.uid, timeoutMilliseconds: 5_000), of: host, by: client) == .done,
            let file = leader.log.floor
        else { return nil }
        return world.read(SnapshotName(index: file.index, term: file.term), of: leader.uid, on: host, client)
    }

    /// Deletes the members of many pinned clusters on one host at the same moment. All must be replaced.
    func tryManyRepairs() {
        let hosts = Array(
            truth.running.filter { truth.isWellConnected($0) && world.computers[$0].memoryBytes == nil }.prefix(3))
        guard hosts.count == 3 else { return }
        var requests: [ClientRequest.StartCluster] = []
        for _ in 0..<12 {
            world.scenariosHeld += 1
            var request = world.startRequest(&random, machine: Ballast.name, on: hosts, timeoutMilliseconds: 10_000)
            request.mode = .named
            guard world.start(request, by: client, at: hosts[0]) else { return }
            requests.append(request)
        }
        func isComplete(_ request: ClientRequest.StartCluster) -> Bool {
            guard let members = world.leader(of: request.cluster)?.server.core.committedConfiguration else {
                return false
            }
            return world.servers(of: request.cluster).count { members.isVoter($1.uid) } == 3
        }
        world.wait(FleetTruth.second)
        for server in requests.flatMap({ world.servers(of: $0.cluster) }) where server.host == hosts[2] {
            world.checker.departures.permit(server.server.uid)
        }
        world.computers[hosts[2]].serving?.act { kernel in
            // A member that can't be deleted now needs no repair.
            for request in requests { try? kernel.deleteServer(of: request.name) }
        }
        world.report.count("repairs of many clusters")
        _ = world.advance(for: World.healLimit) { requests.allSatisfy(isComplete) }
        if let open = requests.first(where: { !isComplete($0) }) {
            world.fail(.healing, "a deleted member is not replaced: \(world.state(of: open.cluster))")
        }
    }
}
