import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaWire
import NIOCore

/// A scenario in which the state machine diverges on one member.
extension World {
    /// Makes one of three or five members occasionally compute different results from the others. That member must be
    /// detected and replaced, and no other member may be replaced.
    func tryErrantMachine(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(nodes.count >= 5 && random.chance(perMille: 500) ? 5 : 3))
        let request = startRequest(&random, machine: DivergingCounter.name, on: members)
        guard start(request, by: scenarioClient, at: members[0]) else { return false }
        // Choose a follower as the diverging member. Logs are short in a simulation, so a diverging leader would soon
        // send its snapshots to the others, and the correct state could no longer be identified.
        guard let first = leader(of: request.cluster)?.host else { return true }
        let host = random.pick(members.filter { $0 != first })
        var hasLed = false
        ledger.errant = DivergingCounter.Place(
            cluster: scenarioName, owner: host, pause: random.pick([1, 7, UInt64(plan.options.comparedEntries)]))
        // Mark the host as corrupted, so that the checker accepts that the member halts and is replaced.
        computers[host].isCorrupted = true
        defer {
            computers[host].isCorrupted = false
            ledger.errant = nil
        }
        let isFound = advance(for: Self.healLimit) { [self] in
            guard let server = servers(of: request.cluster).first(where: { $0.host == host })?.server,
                server.failure == nil
            else { return true }
            if let leader = leader(of: request.cluster) {
                guard leader.host != host else {
                    hasLed = true
                    return true
                }
                guard leader.server.core.lastIndex < lastIndexToWrite(in: request.cluster) else { return false }
                for _ in 0..<10 { _ = scenarioClient.add(1, to: leader.server.uid, on: leader.host) }
            }
            return false
        }
        ledger.errant?.pause = nil
        if hasLed { return true }
        guard reached("find out who errs: \(state(of: request.cluster))", isFound) else { return false }
        let isWhole = advance(for: Self.healLimit) { self.agree(request.cluster, count: members.count) }
        return reached("be right: \(state(of: request.cluster))", isWhole)
            && takesCommands(request.cluster, from: scenarioClient)
    }

    /// Returns the log index at which the scenario pauses its commands.
    ///
    /// The first commands may leave a member so far behind that it is not compared. Later commands wait for the slowest
    /// member, which is compared again once it has caught up. Otherwise, on a slow disk or link with a small window,
    /// the log could grow longer than the replacement member can copy within `healLimit`.
    private func lastIndexToWrite(in cluster: ClusterID) -> LogIndex {
        let slowest = servers(of: cluster).map(\.server.applied).min() ?? .zero
        return max(LogIndex(512), slowest + 128)
    }

    /// Whether a cluster has `count` healthy voters, all with the same applied index and the same counter value.
    func agree(_ cluster: ClusterID, count: Int) -> Bool {
        let servers = servers(of: cluster).map(\.server)
        return servers.count == count && Set(servers.map { number(of: $0) }).count == 1
            && Set(servers.map(\.applied)).count == 1
            && servers.allSatisfy { $0.failure == nil && $0.core.committedConfiguration.isVoter($0.uid) }
    }

    /// Returns the value of a member's counter.
    func number(of server: HostedServer) -> Int64? {
        var answer = ByteBuffer()
        let context = QueryContext(index: server.applied, term: server.core.term, machineVersion: 0)
        // The counter ignores the bytes of a query, so this call cannot fail.
        _ = try? server.inspectedMachine.answer(ByteBuffer(), at: context, into: &answer)
        return answer.getInteger(at: answer.readerIndex, endianness: .little)
    }

    /// Returns whether the simulator has deliberately made this member's state machine diverge.
    func errs(_ server: ServerID, on host: Int) -> Bool {
        ledger.errant.map { $0.owner == host && $0.cluster.description == server.name } ?? false
    }
}
