import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A member that is far behind and meets further faults.
extension World {
    /// Two of three members go on and take snapshots while the third is cut off or down. Then the third must catch up
    /// while some of its disk operations fail, its connections break, it is killed, or it lacks the machine.
    ///
    /// If it was only cut off, or lacks the machine, another cluster fills the log of its node. The member must then
    /// move its entries from that log into segments.
    func tryLaggard(_ nodes: [Int], _ trialClient: TrialClient, _ random: inout Randomness) -> Bool {
        let (home, other, late) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, machine: "kv", on: [home, other, late])
        guard start(request, by: trialClient, at: home), lead(request.cluster, home),
            fill(1, of: request.cluster, from: trialClient)
        else { return false }
        // Give the laggard its own snapshot. Reading it may fail later, while the leader's snapshot arrives.
        takeSnapshots(of: request.cluster, trialClient)
        // The laggard has the entries after its snapshot only in the log.
        guard write(2 * TrialClient.keys, to: request.cluster, from: trialClient) else { return false }
        _ = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        // The laggard may have taken over from a full node. It must not lead: once cut off, it would keep its
        // uncommitted entries in memory.
        if leader(of: request.cluster)?.host == late { guard lead(request.cluster, other) else { return false } }
        let computer = computers[late]
        cut(late, from: [home, other])
        if random.chance(perMille: 500) { computer.kill("killed") }
        let isFilled = fill(plan.options.logFilesBehind + 1, of: request.cluster, from: trialClient)
        takeSnapshots(of: request.cluster, on: [home, other], trialClient)
        wait(random.time(0...1_000_000_000))
        let lacksMachine = random.chance(perMille: 400)
        if lacksMachine { computer.change(to: .without("kv")) }
        defer { computer.change(to: .newest) }
        let wasOnlyCut = computer.process != nil
        if wasOnlyCut {
            guard fillLogs(of: [late], trialClient) != nil || isFullOfUncommitted(computer) else { return false }
        }
        join(late, with: [home, other])
        let isReplaced = startUnread(computer, of: request.cluster, &random)
        guard isFilled else { return false }
        if wasOnlyCut { readDuringInstallation(of: request.cluster, on: late, trialClient) }
        // The laggard must apply these commands to the state from the new snapshot, not from its own.
        if isReplaced { guard write(TrialClient.keys, to: request.cluster, from: trialClient) else { return false } }
        if lacksMachine {
            // By then it has received the snapshot.
            wait(1_000_000_000)
            guard fillLogs(of: [late], trialClient) != nil,
                fill(plan.options.logFilesBehind + 2, of: request.cluster, from: trialClient)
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
        return areWhole(request.cluster, trialClient)
    }

    /// Whether uncommitted entries leave no memory for a long command. A server keeps them until a leader reaches it.
    private func isFullOfUncommitted(_ computer: Computer) -> Bool {
        let servers = computer.serving?.kernel?.hostedServers ?? []
        let uncommitted = servers.filter { $0.core.commitIndex < $0.core.lastIndex }.flatMap { server in
            server.table.slices(
                from: max(server.core.commitIndex.next, server.table.firstIndex), through: server.core.lastIndex)
        }
        return uncommitted.reduce(0) { $0 + $1.readableBytes } + TrialClient.longBytes > plan.options.memoryTableBytes
    }

    /// Reads all keys at a member while it installs a received snapshot. It may answer that it is busy, but not with an
    /// internal error.
    private func readDuringInstallation(of cluster: ClusterID, on host: Int, _ trialClient: TrialClient) {
        guard let server = servers(of: cluster).first(where: { $0.host == host })?.server,
            let last = leader(of: cluster)?.server.core.commitIndex
        else { return }
        // Nodes need seconds to connect again. Some leaders still have all entries, and send no snapshot.
        _ = advance(for: 10_000_000_000, every: 0) { server.log.work.isInstalling || server.core.commitIndex >= last }
        guard server.log.work.isInstalling else { return }
        // The next operation reads the snapshot.
        delayOne(of: computers[host].disk, by: 5_000_000_000)
        let asked = (0..<TrialClient.keys).map { trialClient.value(ofKey: $0, in: server.uid, on: host) }
        _ = advance(for: 5_000_000_000) { asked.allSatisfy(trialClient.isOver) }
        for refusal in asked.compactMap(trialClient.refusal) where refusal.code == .internalError {
            fail(.kernel, "n\(host + 1) refuses to read a key while it is brought up: \(refusal)")
        }
    }

    /// Restarts a node if it is down. Often its disk then fails the reads of the snapshots that restore its machines.
    /// That lasts until a received snapshot replaces the member's own, or for a short random time.
    ///
    /// - Returns: whether a snapshot arrived before the member had read its own.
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
                    // A member without a machine installs nothing. It only receives the snapshot.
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

    /// Lets nothing pass between a node and some others.
    func cut(_ node: Int, from others: [Int]) {
        for other in others {
            network.block(from: node, to: other)
            network.block(from: other, to: node)
        }
    }

    /// Undoes `cut`.
    func join(_ node: Int, with others: [Int]) {
        for other in others {
            network.unblock(from: node, to: other)
            network.unblock(from: other, to: node)
        }
    }

    /// Has the members of a cluster take snapshots, and gives them time for it.
    ///
    /// - Parameter hosts: the nodes whose members do so; `nil` for all.
    func takeSnapshots(of cluster: ClusterID, on hosts: [Int]? = nil, _ trialClient: TrialClient) {
        let asked = servers(of: cluster).filter { hosts?.contains($0.host) ?? true }.map { host, server in
            trialClient.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 3_000), of: host)
        }
        _ = advance(for: 3_000_000_000) { asked.allSatisfy { trialClient.response($0) != nil } }
    }

    /// Waits until three members have applied the same entries, and then reads every key from each. Damage is only
    /// found when it is read.
    func areWhole(_ cluster: ClusterID, _ trialClient: TrialClient) -> Bool {
        guard reached("be level: \(state(of: cluster))", advance(for: Self.healLimit) { self.areLevel(cluster) }) else {
            return false
        }
        for key in 0..<TrialClient.keys {
            let members = servers(of: cluster)
            let answers = members.map { value(ofKey: key, in: $0.server, on: $0.host, trialClient) }
            guard reached("read key \(key): \(state(of: cluster))", !answers.contains(nil)) else { return false }
            // A member that has started again answers local queries before it has caught up.
            let isSame = servers(of: cluster).map(\.server).elementsEqual(members.map(\.server), by: ===)
            guard isSame else { return areWhole(cluster, trialClient) }
            if Set(answers).count > 1 { fail(.stateMachineSafety, "members say different things of key \(key)") }
        }
        return true
    }

    private func value(
        ofKey key: Int, in server: HostedServer, on host: Int, _ trialClient: TrialClient
    ) -> ByteBuffer? {
        var asked = trialClient.value(ofKey: key, in: server.uid, on: host)
        _ = advance(for: Self.healLimit) { [self] in
            if trialClient.answer(asked) != nil { return true }
            if trialClient.isOver(asked), computers[host].serving != nil {
                asked = trialClient.value(ofKey: key, in: server.uid, on: host)
            }
            return false
        }
        let answer = trialClient.answer(asked)
        if answer == nil, let refusal = trialClient.refusal(asked) {
            trace.add(scheduler.now, .phase, note: "n\(host + 1) refuses to read key \(key): \(refusal)")
        }
        return answer
    }
}
