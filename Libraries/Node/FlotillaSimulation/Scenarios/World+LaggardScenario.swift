import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A scenario in which a lagging member must catch up despite further faults.
extension World {
    /// Lets two of three members continue and take snapshots while the third is partitioned or down. The third member
    /// must then catch up while some of its disk operations fail, its connections break, it is killed, or it lacks the
    /// state machine.
    ///
    /// If the member was only partitioned, or lacks the state machine, another cluster fills its node's write-ahead
    /// log. The member must then flush its entries from that log to segments.
    func tryLaggard(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (home, other, late) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, machine: "kv", on: [home, other, late])
        guard start(request, by: scenarioClient, at: home), lead(request.cluster, home),
            fill(1, of: request.cluster, from: scenarioClient)
        else { return false }
        // Give the lagging member a snapshot of its own, so that a later read of that snapshot can fail while the
        // leader's snapshot arrives.
        takeSnapshots(of: request.cluster, scenarioClient)
        // Write more entries, which the lagging member will have only in the write-ahead log.
        guard write(2 * ScenarioClient.keys, to: request.cluster, from: scenarioClient) else { return false }
        _ = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        // Ensure that the member that is about to be partitioned is not the leader, because a partitioned leader would
        // keep its uncommitted entries in memory. The member may have become leader when another node was at capacity.
        if leader(of: request.cluster)?.host == late { guard lead(request.cluster, other) else { return false } }
        let computer = computers[late]
        cut(late, from: [home, other])
        if random.chance(perMille: 500) { computer.kill("killed") }
        let isFilled = fill(plan.options.logFilesBehind + 1, of: request.cluster, from: scenarioClient)
        takeSnapshots(of: request.cluster, on: [home, other], scenarioClient)
        wait(random.time(0...1_000_000_000))
        let lacksMachine = random.chance(perMille: 400)
        if lacksMachine { computer.change(to: .without("kv")) }
        defer { computer.change(to: .newest) }
        let wasOnlyCut = computer.process != nil
        if wasOnlyCut {
            guard fillLogs(of: [late], scenarioClient) != nil || isFullOfUncommitted(computer) else { return false }
        }
        join(late, with: [home, other])
        let isReplaced = startUnread(computer, of: request.cluster, &random)
        guard isFilled else { return false }
        if wasOnlyCut { readDuringInstallation(of: request.cluster, on: late, scenarioClient) }
        // The lagging member must apply these commands to the state from the received snapshot, not to the state from
        // its own older snapshot.
        if isReplaced {
            guard write(ScenarioClient.keys, to: request.cluster, from: scenarioClient) else { return false }
        }
        if lacksMachine {
            // Give the lagging member time to receive the leader's snapshot.
            wait(1_000_000_000)
            guard fillLogs(of: [late], scenarioClient) != nil,
                fill(plan.options.logFilesBehind + 2, of: request.cluster, from: scenarioClient)
            else { return false }
            let isFree = advance(for: Self.healLimit) { computer.serving != nil && self.letsGo(computer) }
            guard reached("let go: \(whatIsHeld): \(state(of: request.cluster))", isFree) else { return false }
            computer.change(to: .newest)
        }
        for _ in 0..<random.number(1...8) {
            disturb(late, home, other, &random)
            wait(random.time(0...random.pick([20_000_000, 200_000_000, 1_500_000_000])))
        }
        for number in [home, other, late] { computers[number].disk.troubles = FileTroubles() }
        return areWhole(request.cluster, scenarioClient)
    }

    /// Returns whether uncommitted entries leave no memory for a large command on this node. A member keeps such
    /// entries in memory until a leader contacts it.
    private func isFullOfUncommitted(_ computer: Computer) -> Bool {
        let servers = computer.serving?.kernel?.hostedServers ?? []
        let uncommitted = servers.filter { $0.core.commitIndex < $0.core.lastIndex }.flatMap { server in
            server.table.slices(
                from: max(server.core.commitIndex.next, server.table.firstIndex), through: server.core.lastIndex)
        }
        return uncommitted.reduce(0) { $0 + $1.readableBytes } + ScenarioClient.longBytes
            > plan.options.memoryTableBytes
    }

    /// Reads all keys at a member while it installs a received snapshot. The member may report that it is busy, but
    /// must not return an internal error.
    private func readDuringInstallation(of cluster: ClusterID, on host: Int, _ scenarioClient: ScenarioClient) {
        guard let server = servers(of: cluster).first(where: { $0.host == host })?.server,
            let last = leader(of: cluster)?.server.core.commitIndex
        else { return }
        // Wait until the member installs a snapshot or has caught up. Reconnecting takes seconds, and a leader that
        // still has all entries sends no snapshot.
        _ = advance(for: 10_000_000_000, every: 0) { server.log.work.isInstalling || server.core.commitIndex >= last }
        guard server.log.work.isInstalling else { return }
        // Delay the next disk operation, which reads the snapshot, so that the installation lasts long enough.
        delayOne(of: computers[host].disk, by: 5_000_000_000)
        let asked = (0..<ScenarioClient.keys).map { scenarioClient.value(ofKey: $0, in: server.uid, on: host) }
        _ = advance(for: 5_000_000_000) { asked.allSatisfy(scenarioClient.isOver) }
        for refusal in asked.compactMap(scenarioClient.refusal) where refusal.code == .internalError {
            fail(.kernel, "n\(host + 1) refuses to read a key while it is brought up: \(refusal)")
        }
    }

    /// Restarts a node if it is down, and often makes the reads of its snapshots fail. The failures last until a
    /// received snapshot replaces the member's own, or for a short random time.
    ///
    /// - Returns: Whether a snapshot arrived before the member had read its own snapshot.
    private func startUnread(_ computer: Computer, of cluster: ClusterID, _ random: inout Randomness) -> Bool {
        guard computer.process == nil else { return false }
        let isRefused = random.chance(perMille: 600)
        computer.startSoon(after: 0)
        _ = advance(for: Self.healLimit, every: 0) { computer.serving != nil }
        guard isRefused else { return false }
        computer.disk.troubles.refusedReads = 1_000
        defer { computer.disk.troubles.refusedReads = 0 }
        if random.chance(perMille: 500) {
            return advance(for: 5_000_000_000, every: 0) {
                self.servers(of: cluster).contains { host, server in
                    // A halted member that lacks the state machine receives the snapshot but does not install it.
                    host == computer.number
                        && (server.failure == nil ? server.log.work.isInstalling : server.log.incoming != nil)
                }
            }
        }
        wait(random.time(1_000_000...200_000_000))
        return false
    }

    private func disturb(_ late: Int, _ home: Int, _ other: Int, _ random: inout Randomness) {
        let computer = computers[late]
        switch random.number(0...7) {
        case 0: for number in [home, other] { network.reset(number, late) }
        case 1, 2:
            computer.kill("killed")
            computer.startSoon(after: random.time(0...200_000_000))
        case 3: computer.disk.troubles.fullMoments = random.pick([0, 50, 200, 500])
        case 4, 5: computer.disk.troubles.refusedNames = random.pick([0, 300, 700])
        case 6: computer.disk.troubles.refusedReads = random.pick([0, 50, 400])
        default: computers[random.pick([home, other])].disk.troubles.refusedReads = random.pick([0, 100])
        }
    }

    /// Partitions a node from the given nodes, in both directions.
    func cut(_ node: Int, from others: [Int]) {
        for other in others {
            network.block(from: node, to: other)
            network.block(from: other, to: node)
        }
    }

    /// Heals a partition that `cut` has created.
    func join(_ node: Int, with others: [Int]) {
        for other in others {
            network.unblock(from: node, to: other)
            network.unblock(from: other, to: node)
        }
    }

    /// Asks the members of a cluster to take snapshots, and waits up to three seconds for the responses.
    ///
    /// - Parameter hosts: The hosts whose members take a snapshot, or `nil` for all.
    func takeSnapshots(of cluster: ClusterID, on hosts: [Int]? = nil, _ scenarioClient: ScenarioClient) {
        let asked = servers(of: cluster).filter { hosts?.contains($0.host) ?? true }.map { host, server in
            scenarioClient.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 3_000), of: host)
        }
        _ = advance(for: 3_000_000_000) { asked.allSatisfy { scenarioClient.response($0) != nil } }
    }

    /// Waits until three members have applied the same entries, and then checks that each returns the same value for
    /// every key. The reads also make the members detect any corruption.
    func areWhole(_ cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        guard reached("be level: \(state(of: cluster))", advance(for: Self.healLimit) { self.areLevel(cluster) }) else {
            return false
        }
        for key in 0..<ScenarioClient.keys {
            let members = servers(of: cluster)
            let answers = members.map { value(ofKey: key, in: $0.server, on: $0.host, scenarioClient) }
            guard reached("read key \(key): \(state(of: cluster))", !answers.contains(nil)) else { return false }
            // Start over if a member has restarted in the meantime, because it answers local queries before it has
            // caught up.
            let isSame = servers(of: cluster).map(\.server).elementsEqual(members.map(\.server), by: ===)
            guard isSame else { return areWhole(cluster, scenarioClient) }
            if Set(answers).count > 1 { fail(.stateMachineSafety, "members say different things of key \(key)") }
        }
        return true
    }

    private func value(
        ofKey key: Int, in server: HostedServer, on host: Int, _ scenarioClient: ScenarioClient
    ) -> ByteBuffer? {
        var asked = scenarioClient.value(ofKey: key, in: server.uid, on: host)
        _ = advance(for: Self.healLimit) { [self] in
            if scenarioClient.answer(asked) != nil { return true }
            if scenarioClient.isOver(asked), computers[host].serving != nil {
                asked = scenarioClient.value(ofKey: key, in: server.uid, on: host)
            }
            return false
        }
        let answer = scenarioClient.answer(asked)
        if answer == nil, let refusal = scenarioClient.refusal(asked) {
            trace.add(scheduler.now, .phase, note: "n\(host + 1) refuses to read key \(key): \(refusal)")
        }
        return answer
    }
}
