import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The failures that the healing scenario injects into its fleet.
extension World {
    private func allTakeCommands(_ client: ScenarioClient) -> Bool {
        checker.healing.names.values.sorted().allSatisfy { takesCommands($0, from: client) }
    }

    private func rebuild(_ host: Int, at node: Int, _ client: ScenarioClient) -> Bool {
        let isDone = advance(for: Self.healLimit, every: 200_000_000) {
            let isMet = computers[node].serving?.kernel?.engine.nodesUp.contains(computers[host].lastNodeID) == true
            return isMet && answer(to: .rebuildNode(computers[host].name), of: node, by: client) == .done
        }
        return reached("rebuild n\(host + 1)", isDone)
    }

    /// Replaces the disk of every node in turn with an empty disk, each as soon as the previous node is ready.
    func replaceDisks(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        note("all disks are replaced")
        for host in random.shuffled(Self.healingFleet) {
            replaceDisk(of: host, &random)
            let waitsForTimer = plan.options.rebuildMilliseconds != nil && random.chance(perMille: 300)
            guard waitsForTimer || rebuild(host, at: (host + 1) % 6, client), becomesReady(host, client) else {
                return false
            }
        }
        return allTakeCommands(client)
    }

    /// Turns off a zone for longer than the fleet takes to declare its nodes dead. Clusters that start during the
    /// outage must run the newest state machine version.
    func loseZone(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        note("a zone is lost")
        let zone = random.number(0...2)
        for host in [zone, zone + 3] { turnOff(host, &random) }
        guard createAnother(client, &random) else { return false }
        scenariosHeld += 1
        let request = startRequest(&random, machine: "list", on: [0, 1, 2])
        guard start(request, by: client, at: (zone + 1) % 3) else { return false }
        wait(20_000_000_000)
        if let version = leader(of: request.cluster)?.server.machineVersion, version < newestVersion {
            fail(.firstVersion, "a new cluster runs version \(version), and all nodes have \(newestVersion)")
        }
        for host in [zone, zone + 3] { turnOn(host, &random) }
        return serve(Self.healingFleet) && end(request.cluster, client)
    }

    /// Turns off a node until its members have been replaced, and crashes another node while a move is in progress.
    /// Finally restarts the first node.
    func loseNode(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        note("a node is lost")
        let host = random.pick(Self.healingFleet)
        turnOff(host, &random)
        let clusters = checker.healing.names.values.sorted()
        if advance(
            for: 20_000_000_000, every: 1_000_000,
            until: { clusters.contains { leader(of: $0)?.server.core.configuration.move != nil } })
        {
            wait(random.time(0...300_000_000))
            let other = random.pick([(host + 3) % 6, (host + 1) % 6])
            turnOff(other, &random)
            wait(random.time(0...8_000_000_000))
            turnOn(other, &random)
        }
        guard comesToRest(on: Self.healingFleet.filter { $0 != host }) else { return false }
        turnOn(host, &random)
        return serve([host]) && becomesReady(host, client) && allTakeCommands(client)
    }

    /// Replaces the disk of `n3`, and then starts the old disk on another host. The fleet must keep treating the new
    /// disk as the current disk.
    func bringOldHostBack(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        note("an old host returns")
        computers[2].kill("its disk goes to another computer")
        wait(1_000_000_000)
        _ = computers[7].swapDisk(for: computers[2].swapDisk(for: nil))
        computers[2].start()
        guard serve([2]), rebuild(2, at: 0, client), becomesReady(2, client) else { return false }
        let isFirst = random.chance(perMille: 500)
        if isFirst { computers[2].kill("the old host comes first") }
        computers[7].start()
        wait(1_500_000_000)
        computers[2].start()
        wait(5_000_000_000)
        guard createAnother(client, &random) else { return false }
        for host in Self.healingFleet
        where computers[host].serving?.kernel?.roster.currentDisk(of: computers[2].name)?.id != computers[2].lastNodeID
        {
            fail(.oneDisk, "n\(host + 1) counts on the old disk of n3")
        }
        computers[7].kill("the old host is stopped")
        return true
    }

    /// Makes a spare node form a fleet of its own, and then restarts it with this fleet's nodes as its `peers`. The two
    /// fleets must not merge.
    func approachWithOtherFleet(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        note("another fleet dials")
        computers[6].start()
        scenariosHeld += 1
        var request = startRequest(&random, on: [6])
        request.mode = .named
        guard serve([6]), start(request, by: client, at: 6) else { return false }
        let isFounded = advance(for: Self.healLimit) {
            computers[6].serving?.kernel.map { $0.isFounded && $0.isRosterSaved } ?? false
        }
        computers[6].kill("it gets peers")
        computers[6].peers = Self.healingFleet
        computers[6].start()
        wait(4_000_000_000)
        computers[6].kill("the other fleet is stopped")
        return reached("found another fleet", isFounded)
    }

    /// Shrinks a queue's cluster to a member that lacks the last message, and checks that the ID of the lost message is
    /// not reused.
    func shrinkQueue(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        note("a queue is shrunk")
        scenariosHeld += 1
        let request = startRequest(&random, machine: Queue.registryName, on: [0, 1, 2])
        let cluster = request.cluster
        func enqueue() -> UInt64? {
            let asked = expect(nil, for: "a message", in: cluster, client) {
                client.submit(Queue.Command.enqueue(ByteBuffer(), key: nil), to: $0, on: $1)
            }
            // A reply that cannot be decoded is treated like a missing reply, and fails the scenario.
            guard
                case .enqueued(let id, _)? = try? asked.flatMap(client.answer).map({ try Queue.Reply(wholePiece: $0) })
            else { return nil }
            return id
        }
        guard start(request, by: client, at: 0), enqueue() != nil,
            advance(for: Self.healLimit, until: { areLevel(cluster) }),
            done(.stop, on: 2, client), let lost = enqueue(), done(.stop, on: 0, client), done(.stop, on: 1, client),
            done(.start, on: 2, client), let last = servers(of: cluster).first?.server.core.lastIndex
        else { return reached("prepare a shrink: \(failedStep)", false) }
        checker.goesOn(cluster, through: last)
        ledger.copies(scenarioName.description, to: scenarioName.description, through: last)
        guard done(.shrink, on: 2, client), let next = enqueue() else { return false }
        if next <= lost { fail(.freshNumbers, "message \(next) follows message \(lost) after a shrink") }
        return end(cluster, client)
    }

    /// Deletes a cluster and immediately crashes some nodes, and then checks that a new cluster can use the name.
    func reuseName(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        note("a name is used again")
        let name = random.pick(checker.healing.names.keys.sorted())
        guard let cluster = checker.healing.names.removeValue(forKey: name), end(cluster, client) else { return false }
        let crashed = Self.healingFleet.filter { _ in random.chance(perMille: 500) }
        for host in crashed { turnOff(host, &random) }
        for host in crashed { turnOn(host, &random) }
        return serve(crashed) && isGone(cluster) && createAnother(named: name, client, &random)
    }

    /// Wipes all disks except one that has a voter of the catalogue, and checks that clusters can be created again. A
    /// node crashes during the census, in which the fleet collects cluster names for a new catalogue.
    func loseMostDisks(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        note("most disks are lost")
        let voters = Self.healingFleet.filter { host in
            computers[host].serving?.kernel?.catalogueServer.map {
                $0.core.leader != nil && $0.core.configuration.isVoter($0.uid)
            } ?? false
        }
        guard reached("have a catalogue", !voters.isEmpty) else { return false }
        let survivor = random.pick(voters)
        let lost = Self.healingFleet.filter { $0 != survivor }
        for host in lost { computers[host].kill("its disk is lost") }
        for host in lost { replaceDisk(of: host, &random) }
        guard createAll(client, &random), lost.allSatisfy({ rebuild($0, at: survivor, client) }) else { return false }
        let before = censusesBegun
        if advance(for: 10_000_000_000, every: 0, until: { censusesBegun > before }) {
            wait(random.time(0...300_000_000))
            let crashed = random.pick(Self.healingFleet)
            turnOff(crashed, &random)
            turnOn(crashed, &random)
        }
        return createAnother(client, &random) && createAll(client, &random)
    }

    private var censusesBegun: Int { report.faults["censuses", default: 0] }
}
