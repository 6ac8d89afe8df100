import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A scenario in which a fleet grows from one node to six nodes in three zones, and then suffers failures. No operator
/// moves members, and applications repeatedly call the SDK's `create` for their clusters.
extension World {
    /// The host numbers of the fleet's nodes. The simulation has two more hosts: one for another fleet, and one that
    /// runs an old disk of `n3`.
    static let healingFleet = Array(0..<6)

    /// Runs the healing scenario, which replaces all the usual phases of a simulation.
    func runHealing(_ scenario: Scenario) -> Bool {
        for computer in computers {
            computer.zone = "zone-\((computer.number == 7 ? 2 : computer.number) % 3)"
            computer.peers = computer.number == 7 ? Self.healingFleet : []
        }
        var random = Randomness.of("details", seed: scenario.seed)
        let client = ScenarioClient(world: self)
        defer { client.close() }
        guard grow(client, &random), comesToRest(on: Self.healingFleet) else { return false }
        let troubles = [
            replaceDisks, loseZone, loseNode, bringOldHostBack, approachWithOtherFleet, shrinkQueue, reuseName,
        ]
        for trouble in random.shuffled(troubles).prefix(2) {
            guard trouble(client, &random), createAll(client, &random), comesToRest(on: Self.healingFleet) else {
                return false
            }
        }
        return loseMostDisks(client, &random)
    }

    private func grow(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        computers[0].start()
        guard serve([0]) else { return false }
        for _ in 0..<random.number(2...5) { guard createAnother(client, &random) else { return false } }
        guard
            reached(
                "found a fleet", advance(for: Self.healLimit) { self.computers[0].serving?.kernel?.isFounded == true })
        else { return false }
        for host in random.shuffled(Array(Self.healingFleet.dropFirst())) {
            computers[host].peers = [0]
            computers[host].start()
            wait(random.time(0...random.pick([100_000_000, 3_000_000_000])))
            guard random.chance(perMille: 400), serve([host]) else { continue }
            let restarted = random.pick([0, 0, host])
            turnOff(restarted, &random)
            guard createAll(client, &random) else { return false }
            turnOn(restarted, &random)
        }
        for host in Self.healingFleet { computers[host].peers = Self.healingFleet }
        guard serve(Self.healingFleet), Self.healingFleet.allSatisfy({ becomesReady($0, client) }) else { return false }
        // Also start a pinned cluster with two members in one zone, which healing must not move.
        scenariosHeld += 1
        let request = startRequest(&random, on: [1, 2, 4])
        checker.healing.names[request.name] = request.cluster
        return start(request, by: client, at: 1)
    }

    // MARK: Creating

    /// Makes one attempt to find or start a cluster, as the SDK's `create` does, at a random node of the fleet.
    ///
    /// - Returns: The cluster that was found or started, or `nil` if the attempt failed.
    func create(_ name: ClusterName, _ client: ScenarioClient, _ random: inout Randomness) -> ClusterID? {
        let up = Self.healingFleet.filter { computers[$0].serving != nil }
        guard !up.isEmpty,
            case .fleet(.search(let search))? = answer(
                to: .fleet(.findCluster(name, size: 3)), of: random.pick(up), by: client)
        else { return nil }
        if let holder = search.holder { return holder.isAlive ? holder.cluster : nil }
        let hosts = search.proposal.compactMap { node in computers.first { $0.name == node }?.number }
        // Send the start request even if the catalogue has the name registered. A real client's lookup may be stale, so
        // the start request itself must keep the name unique.
        guard search.obstacle.isEmpty || search.isRegistered, let first = hosts.first else { return nil }
        var request = startRequest(
            &random, settings: "\(random.bits())", on: hosts, timeoutMilliseconds: search.isRegistered ? 700 : 5_000)
        request.name = name
        request.mode = .chosen
        request.intent = Intent(voters: 3, isManaged: true)
        let asked = client.ask(.startCluster(request), of: first)
        _ = advance(for: 6_000_000_000) { client.response(asked) != nil || client.isOver(asked) }
        if case .clusterStarted(let started)? = client.response(asked) { return started.cluster }
        return nil
    }

    /// Calls `create` for every cluster that already exists. The calls may fail, but must not start a second cluster
    /// with the same name.
    func createAll(_ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        for name in checker.healing.names.keys.sorted() { _ = create(name, client, &random) }
        return violation == nil
    }

    /// Creates a cluster with an unused name, and fails the simulation if that does not succeed in time.
    func createAnother(named name: ClusterName? = nil, _ client: ScenarioClient, _ random: inout Randomness) -> Bool {
        scenariosHeld += 1
        let name = name ?? scenarioName
        var cluster: ClusterID?
        _ = advance(for: Self.healLimit, every: 200_000_000) {
            cluster = create(name, client, &random)
            return cluster != nil
        }
        guard let cluster else {
            fail(.creation, "\(name) can't be created: \(stateOfCatalogues)")
            return false
        }
        checker.healing.names[name] = cluster
        return takesCommands(cluster, from: client)
    }

    private var stateOfCatalogues: String {
        Set(computers.compactMap { $0.serving?.kernel?.catalogueServer?.creation.clusterID }).sorted().map(state(of:))
            .joined()
    }

    // MARK: Waiting

    /// Waits until a node reports that it is ready, and checks that its members really are voters on its current data
    /// directory.
    func becomesReady(_ host: Int, _ client: ScenarioClient) -> Bool {
        let computer = computers[host]
        let wasReady = computer.serving?.kernel?.isReady == true
        let counting = checker.healing.names.values.sorted().filter { cluster in
            leader(of: cluster)?.server.core.configuration.voters.contains { $0.id.node == computer.name } ?? false
        }
        var asked = client.ask(.awaitReadiness(store: nil), of: host)
        _ = advance(for: 2 * Self.healLimit, every: 1_000_000) {
            guard client.response(asked) == nil else { return true }
            // Resend the request if its connection closed, which happens if the connection was to an earlier process of
            // the node.
            if client.isOver(asked) { asked = client.ask(.awaitReadiness(store: nil), of: host) }
            return false
        }
        guard reached("have \(computer.name) ready: \(said(client.response(asked)))", client.response(asked) == .done)
        else { return false }
        for cluster in counting where !wasReady {
            let member = leader(of: cluster)?.server.core.configuration.members.first { $0.id.node == computer.name }
            guard let member, !member.isVoter || !computer.hosts(member.nodeID) else { continue }
            fail(.readiness, "\(computer.name) is ready without its vote: \(state(of: cluster))")
        }
        return true
    }

    /// Waits until each managed cluster has three voters in three zones on these hosts, each cluster's highest-ranked
    /// voter is its leader, and no leader or configuration has changed for eight seconds.
    func comesToRest(on hosts: [Int]) -> Bool {
        func isHealed(_ cluster: ClusterID) -> Bool {
            guard let leader = leader(of: cluster)?.server, leader.core.membershipRefusal == nil else { return false }
            let members = leader.core.configuration
            let there = members.voters.filter { member in hosts.contains { computers[$0].hosts(member.nodeID) } }
            let best = there.map { (Placement.rank(of: $0.id.node, for: leader.creation.clusterName), $0.uid) }.min(
                by: <)
            return best?.1 == leader.uid
                && (!members.isManaged || members.members.count == 3 && there.count == 3 && crowding(of: members) == 0)
        }
        var last = (changes: -1, at: scheduler.now)
        let rests = advance(for: 5 * Self.healLimit, every: 100_000_000) {
            if checker.healing.changes != last.changes { last = (checker.healing.changes, scheduler.now) }
            return scheduler.now >= last.at + 8_000_000_000 && checker.healing.names.values.allSatisfy(isHealed)
        }
        if !rests {
            let sick = checker.healing.names.values.sorted().first { !isHealed($0) }
            fail(.healing, sick.map { "a cluster does not heal: \(state(of: $0))" } ?? "the changes come to no end")
        }
        return rests
    }
}
