import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Faults in which a node starts with an empty data directory.
extension FleetScenario {
    /// Gives a host an empty disk and new memory and disk limits, and then rebuilds its members as `flotilla node
    /// rebuild` does. Returns whether the fault could be injected.
    func replaceDisk() -> Bool {
        guard let host = dispensableHost(), truth.isWellConnected(host) else { return false }
        drawLimits(of: host)
        world.replaceDisk(of: host, &random)
        guard let witness = awaitAdmission(of: host) else { return false }
        sendRequests(toCandidate: host)
        rebuild(host, at: witness)
        return true
    }

    /// Restarts a node with an empty data directory, as if its disk were not mounted, and later restarts it with the
    /// original disk.
    func unmountDisk() -> Bool {
        guard let host = pick(establishedHosts.filter(truth.isWellConnected)) else { return false }
        let computer = world.computers[host]
        computer.kill("its disk is unmounted")
        world.wait(FleetTruth.second)
        let disk = computer.swapDisk(for: nil)
        computer.start()
        guard awaitAdmission(of: host) != nil else { return false }
        sendRequests(toCandidate: host)
        endLater { [scheduler = world.scheduler] in
            computer.kill("its disk is mounted")
            scheduler.after(FleetTruth.second / 2) {
                _ = computer.swapDisk(for: disk)
                computer.start()
            }
        }
        return true
    }

    /// Wipes the disks of all seed nodes (the initial `peers`), and checks that they reject an immediate request to
    /// start a cluster.
    func emptySeeds() -> Bool {
        awaitEndOfFaults()
        let seeds = Self.seeds.filter(truth.hosts.contains)
        guard seeds.count < establishedHosts.count, !seeds.isEmpty, truth.hosts.allSatisfy(truth.isWellConnected) else {
            return false
        }
        for host in seeds { world.computers[host].kill("its disk is lost") }
        world.wait(random.time(FleetTruth.second...5 * FleetTruth.second))
        for host in seeds {
            world.computers[host].wipe()
            world.computers[host].start()
        }
        guard world.serve(seeds) else { return false }
        if case .clusterStarted? = answer(to: start(on: seeds), of: seeds[0]) {
            world.fail(.oneFleet, "empty seed nodes start a cluster, although their fleet can reach them")
        }
        for host in seeds { if let witness = awaitAdmission(of: host) { rebuild(host, at: witness) } }
        return true
    }

    /// Waits until a node with an empty data directory has joined the fleet, and returns a host that is connected to
    /// that node.
    private func awaitAdmission(of host: Int) -> Int? {
        var witness: Int?
        _ = world.advance(for: World.healLimit) {
            guard let disk = world.computers[host].serving?.nodeID else { return false }
            witness = truth.running.first {
                world.computers[$0].serving?.kernel.map { $0.isFounded && $0.engine.nodesUp.contains(disk) } == true
            }
            return witness != nil
        }
        if witness == nil { world.fail(.oneFleet, "the empty node n\(host + 1) does not join its fleet") }
        world.wait(FleetTruth.second)
        return witness
    }

    private func rebuild(_ host: Int, at witness: Int) {
        let computer = world.computers[host]
        if let old = truth.currentDisks.updateValue(computer.lastNodeID, forKey: host) {
            truth.replacedDisks.insert(old)
        }
        let response = world.answer(to: .rebuildNode(computer.name), of: witness, by: client)
        if response != .done { world.fail(.client, "\(computer.name) can't be rebuilt: \(world.said(response))") }
        world.wait(FleetTruth.second)
    }

    /// Checks that a candidate node, which runs under a known name with a data directory that the fleet has not
    /// accepted yet, neither receives new members nor accepts administrative requests.
    private func sendRequests(toCandidate host: Int) {
        let computer = world.computers[host]
        if let member = moveMember(to: host), member.nodeID == computer.lastNodeID {
            world.fail(.candidateDisk, "\(member.id) is placed on a candidate disk")
        }
        let requests: [ClientRequest] = [
            start(on: [host]), .fleet(.markNode(computer.lastNodeID, .leaving, count: 0)),
            .controlServer(world.scenarioName, .delete, timeoutMilliseconds: 1_000),
        ]
        for request in requests {
            guard let response = answer(to: request, of: host) else { continue }
            if case .error = response { continue }
            world.fail(.candidateDisk, "the candidate disk of \(computer.name) accepts \(request)")
        }
    }

    private func start(on hosts: [Int]) -> ClientRequest {
        world.scenariosHeld += 1
        var request = world.startRequest(&random, on: hosts)
        request.mode = .named
        return .startCluster(request)
    }

    /// Sends a request once, on a new connection.
    private func answer(to request: ClientRequest, of host: Int) -> ClientResponse? {
        client.close()
        let number = client.ask(request, of: host)
        _ = world.advance(for: World.healLimit) { client.response(number) != nil || client.isOver(number) }
        return client.response(number)
    }
}
