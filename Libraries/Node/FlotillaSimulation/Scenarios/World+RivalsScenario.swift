import FlotillaConsensus
import FlotillaKernel
import FlotillaWire

/// A scenario in which `server shrink` splits a cluster into several histories. The operator keeps one history and
/// deletes the others, which are called *rivals*.
extension World {
    /// One step in returning a split cluster to a single history.
    private enum Step {
        /// The partition between two nodes heals.
        case join(Int, Int)
        /// The member of a discarded history is deleted from this node.
        case delete(Int)
        /// A member on this node is added to the history that the operator keeps.
        case add(Int)
        case restart(Int)
    }

    /// The state of a cluster that has been split into several histories.
    private struct Division {
        var cluster: ClusterID
        /// The members that were shrunk into separate histories and will be deleted, with their hosts.
        var rivals: [(host: Int, server: ServerUID)] = []
        /// The lower bound on the counter in the history that the operator keeps. `most` is the upper bound, which
        /// includes commands whose replies were lost.
        var least: Int64 = 0
        var most: Int64 = 0
    }

    /// The amount that each discarded history adds to its counter. The amount is large enough that any leak into the
    /// kept history shows in the total.
    private static var rivalAmount: Int64 { 1_000_000 }

    /// Tests recovery from a split brain. Two or three members are partitioned from each other, and each is shrunk to a
    /// single-member cluster. The operator keeps one history, deletes the others, and adds new members on their nodes,
    /// in random order, while nodes restart and partitions heal. In a variant, only a minority is shrunk while the
    /// other members keep their majority, and the operator deletes the shrunk members before the partitions heal. The
    /// kept history must lose no command and no member.
    func tryRivals(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let isUndone = random.chance(perMille: 300)
        let members = Array(nodes.prefix(isUndone && nodes.count >= 5 ? 5 : 3))
        let request = startRequest(&random, machine: DivergingCounter.name, on: members)
        guard start(request, by: scenarioClient, at: members[0]), takesCommands(request.cluster, from: scenarioClient)
        else {
            return false
        }
        // Wait for any duplicate of the command to be applied, because `takesCommands` may have sent it twice.
        wait(1_000_000_000)
        let isSettled = advance(for: Self.healLimit) { self.isSettled(request.cluster, count: members.count) }
        guard reached("be level: \(state(of: request.cluster))", isSettled) else { return false }
        var division = Division(cluster: request.cluster)
        let isDivided =
            isUndone
            ? divide(&division, members, keeping: nil, rivals: Array(members.suffix(members.count / 2)), scenarioClient)
            : divide(
                &division, members, keeping: members[0],
                rivals: Array(members[1...].prefix(random.pick([1, 1, 2]))), scenarioClient)
        guard isDivided,
            performSteps(steps(in: division, members, isUndone, &random), &division, scenarioClient, &random),
            isWhole(division, members, scenarioClient)
        else { return false }
        return end(request.cluster, scenarioClient) && isGone(request.cluster)
    }

    /// Whether all members have the same log, all of it committed and applied.
    private func isSettled(_ cluster: ClusterID, count: Int) -> Bool {
        let servers = servers(of: cluster).map(\.server)
        return servers.count == count && Set(servers.map(\.core.lastIndex)).count == 1
            && servers.allSatisfy { $0.applied == $0.core.lastIndex && $0.core.commitIndex == $0.core.lastIndex }
    }

    // MARK: Several histories

    /// Partitions the members, and shrinks `survivor` and each of `rivals` into a separate single-member history.
    ///
    /// - Parameter survivor: The host whose history is kept, or `nil` if all members except the rivals stay together.
    private func divide(
        _ division: inout Division, _ members: [Int], keeping survivor: Int?, rivals: [Int],
        _ scenarioClient: ScenarioClient
    ) -> Bool {
        let cluster = division.cluster
        for (left, right) in pairs(of: members, cuttingOff: survivor == nil ? rivals : members) {
            cut(left, from: [right])
            network.reset(left, right)
        }
        guard let first = servers(of: cluster).first?.server, let sum = number(of: first) else { return false }
        (division.least, division.most) = (sum, sum)
        if survivor != nil { checker.goesOn(cluster, through: first.core.lastIndex) }
        for (host, server) in servers(of: cluster) where rivals.contains(host) {
            checker.departs(server.uid, from: cluster, through: first.core.lastIndex)
            division.rivals.append((host, server.uid))
        }
        for host in members where host == survivor || rivals.contains(host) {
            guard done(.shrink, on: host, scenarioClient) else { return false }
        }
        for (host, server) in division.rivals {
            let sent = count(Self.rivalAmount, scenarioClient) { self.leader(of: cluster, among: { $0 == server }) }
            guard reached("go on alone on n\(host + 1): \(state(of: cluster))", sent != nil) else { return false }
        }
        if let survivor {
            let isAlone = advance(for: Self.healLimit) { self.leader(of: division)?.host == survivor }
            guard reached("lead alone: \(state(of: cluster))", isAlone) else { return false }
        }
        return takesMore(&division, scenarioClient)
    }

    /// Returns the pairs of nodes to disconnect so that each node in `alone` reaches no other member.
    private func pairs(of members: [Int], cuttingOff alone: [Int]) -> [(Int, Int)] {
        members.indices.flatMap { place in
            members[..<place].filter { alone.contains($0) || alone.contains(members[place]) }
                .map { ($0, members[place]) }
        }
    }

    /// Returns the leader with the highest term among the members for which `isMeant` returns `true`.
    private func leader(
        of cluster: ClusterID, among isMeant: (ServerUID) -> Bool
    ) -> (host: Int, server: HostedServer)? {
        servers(of: cluster).filter { $0.server.core.role == .leader && isMeant($0.server.uid) }
            .max { $0.server.core.term < $1.server.core.term }
    }

    /// Returns the leader of the history that the operator keeps.
    private func leader(of division: Division) -> (host: Int, server: HostedServer)? {
        leader(of: division.cluster) { uid in !division.rivals.contains { $0.server == uid } }
    }

    private func isRival(_ server: HostedServer, _ division: Division) -> Bool {
        division.rivals.contains { $0.server == server.uid }
    }

    /// Sends a command that adds `amount` to the counter of the member that `leader` returns, and retries until a reply
    /// arrives.
    ///
    /// - Returns: The number of times that the command was sent, or `nil` if no reply arrived in time.
    private func count(
        _ amount: Int64, _ scenarioClient: ScenarioClient, by leader: () -> (host: Int, server: HostedServer)?
    ) -> Int64? {
        var asked: [UInt64] = []
        var next: UInt64 = 0
        let isTaken = advance(for: Self.healLimit) { [self] in
            if asked.contains(where: { scenarioClient.number($0) != nil }) { return true }
            guard scheduler.now >= next, let leader = leader() else { return false }
            next = scheduler.now + 1_000_000_000
            asked.append(scenarioClient.add(amount, to: leader.server.uid, on: leader.host))
            return false
        }
        return isTaken ? Int64(asked.count) : nil
    }

    /// Adds one to the counter in the history that the operator keeps, and updates the expected bounds.
    private func takesMore(_ division: inout Division, _ scenarioClient: ScenarioClient) -> Bool {
        let sent = count(1, scenarioClient) { [division] in self.leader(of: division) }
        division.least += 1
        division.most += sent ?? 0
        return reached("take a command in what is kept: \(state(of: division.cluster))", sent != nil)
    }

    // MARK: One history

    private func steps(
        in division: Division, _ members: [Int], _ isUndone: Bool, _ random: inout Randomness
    ) -> [Step] {
        let rivals = division.rivals.map(\.host)
        let deletions = rivals.map { Step.delete($0) }
        let joins = pairs(of: members, cuttingOff: isUndone ? rivals : members).map { Step.join($0, $1) }
        let restarts = (0..<random.number(0...2)).map { _ in Step.restart(random.pick(members)) }
        // If only a minority of the members was shrunk (`isUndone`), delete the shrunk members before healing the
        // partitions. Otherwise the other members would learn of the shrink and abandon their own history.
        if isUndone { return random.shuffled(deletions + restarts) + random.shuffled(joins + restarts) }
        return random.shuffled(deletions + joins + restarts + members[1...].map { Step.add($0) })
    }

    private func performSteps(
        _ steps: [Step], _ division: inout Division, _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> Bool {
        // Delete a shrunk member's whole cluster only if the kept history was shrunk too. Otherwise the deletion would
        // also reach the members that stayed together.
        let endsClusters = leader(of: division).map { $0.server.core.term.rawValue >= RaftServer.termsSkipped } ?? false
        for step in steps {
            note("\(step)")
            switch step {
            case .join(let left, let right): join(left, with: [right])
            case .delete(let host):
                guard
                    endsClusters && random.chance(perMille: 500)
                        ? endRival(on: host, in: division, scenarioClient) : done(.delete, on: host, scenarioClient)
                else { return false }
            case .add(let host):
                // Skip this step while the node still has a member of a discarded history.
                guard
                    !servers(of: division.cluster).contains(where: { $0.host == host && isRival($0.server, division) }),
                    let leader = leader(of: division), let process = computers[leader.host].serving
                else { break }
                // Ignore a rejection, because `isWhole` adds any missing members at the end.
                _ = process.act {
                    $0.addMember(to: self.scenarioName, on: computers[host].name, role: .promotable(target: .zero))
                }
            case .restart(let host):
                turnOff(host, &random)
                wait(random.time(0...1_500_000_000))
                turnOn(host, &random)
                guard serve([host]) else { return false }
            }
            if random.chance(perMille: 700) { wait(random.time(0...3_000_000_000)) }
            if random.chance(perMille: 400) { guard takesMore(&division, scenarioClient) else { return false } }
        }
        return true
    }

    /// Deletes the member of a discarded history by asking that member to delete its whole cluster.
    private func endRival(on host: Int, in division: Division, _ scenarioClient: ScenarioClient) -> Bool {
        guard let rival = division.rivals.first(where: { $0.host == host })?.server else { return true }
        let response = answer(to: .deleteCluster(rival, timeoutMilliseconds: 5_000), of: host, by: scenarioClient)
        return reached("end what has gone on alone on n\(host + 1): \(said(response))", response == .done)
    }

    /// Gives the kept history a member on each node, and checks that all members have applied every acknowledged
    /// command and nothing that was not sent to that history.
    private func isWhole(_ division: Division, _ members: [Int], _ scenarioClient: ScenarioClient) -> Bool {
        var division = division
        guard takesMore(&division, scenarioClient) else { return false }
        for host in members { guard renew(division.cluster, on: host) else { return false } }
        let isWhole = advance(for: Self.healLimit) { self.agree(division.cluster, count: members.count) }
        guard reached("have all members again: \(state(of: division.cluster))", isWhole),
            takesMore(&division, scenarioClient), let last = leader(of: division)?.server, let sum = number(of: last)
        else { return false }
        if !(division.least...division.most).contains(sum) {
            fail(
                .durability,
                "the history that is kept counts \(sum), and from \(division.least) to \(division.most) was acknowledged"
            )
        }
        return true
    }
}
