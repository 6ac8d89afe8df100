import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which members are moved to other nodes.
extension World {
    /// The kinds of disturbance that the scenario injects while a member is being moved.
    private enum MoveTrouble {
        /// The current leader crashes, up to three times.
        case crashes
        /// The moving member or another member is deleted while the new member is unreachable.
        case lostMember
        /// The node of the new member is decommissioned.
        case leavingTarget
        /// An operator cancels the move.
        case cancellation
    }

    /// Requests two moves of members at the same time, and injects a disturbance. Each move must complete or be
    /// cancelled, and leave the number of voters unchanged.
    func tryMoves(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let size = min(nodes.count - 1, random.pick([1, 2, 3, 3, 3, 3, 3, 3]))
        let request = startRequest(&random, on: Array(nodes.prefix(size)))
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: nodes[0]), canMove(cluster, scenarioClient) else { return false }
        for _ in 0..<random.number(1...3) {
            guard takesCommands(cluster, from: scenarioClient), isAtRest(cluster, size: size),
                let (host, leader) = leader(of: cluster)
            else { return false }
            let members = leader.core.configuration.members
            let free = nodes.filter { node in !members.contains { $0.id.node == computers[node].name } }
            let trouble = random.pick(
                [.crashes, .crashes, .leavingTarget, .cancellation]
                    + (size == 3 ? [MoveTrouble](repeating: .lostMember, count: 4) : []))
            let target = random.pick(free)
            let others = nodes.filter { $0 != target }
            if trouble == .lostMember { cut(target, from: others) }
            let asked = [target, trouble == .lostMember ? target : random.pick(free)].map { node in
                let change = MemberChange.move(random.pick(members).uid, to: computers[node].name)
                return scenarioClient.ask(
                    .changeMembers(leader.uid, change, waits: true, timeoutMilliseconds: 3_000), of: host)
            }
            switch trouble {
            case .crashes: guard crashLeaders(of: cluster, among: nodes, &random) else { return false }
            case .lostMember:
                guard lose(random.pick(members), of: cluster, scenarioClient) else { return false }
                wait(random.time(0...3_000_000_000))
                join(target, with: others)
            case .cancellation: cancelMove(of: cluster, scenarioClient, &random)
            case .leavingTarget:
                wait(random.time(0...100_000_000))
                guard mark(target, .leaving, at: host, scenarioClient) else { return false }
            }
            _ = advance(for: 4_000_000_000) { asked.allSatisfy { scenarioClient.response($0) != nil } }
            guard isAtRest(cluster, size: size),
                trouble != .leavingTarget || activate(target, among: nodes, scenarioClient)
            else { return false }
        }
        return takesCommands(cluster, from: scenarioClient) && end(cluster, scenarioClient) && isGone(cluster)
    }

    /// Approves the format level that moves require, and waits until the cluster has committed that level.
    func canMove(_ cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        guard let host = servers(of: cluster).first?.host else { return false }
        _ = answer(to: .fleet(.approveFormatLevel(.moves)), of: host, by: scenarioClient)
        let hasLevel = advance(for: Self.healLimit) {
            self.leader(of: cluster)?.server.core.committedConfiguration.formatLevel ?? .original >= .moves
        }
        return reached("raise the format level: \(state(of: cluster))", hasLevel)
    }

    /// Waits until a cluster has `size` members, and all of them are voters that know the configuration is committed.
    func isAtRest(_ cluster: ClusterID, size: Int) -> Bool {
        let isAtRest = advance(for: Self.healLimit) { [self] in
            guard let leader = leader(of: cluster)?.server.core, leader.membershipRefusal == nil else { return false }
            let level = servers(of: cluster).filter {
                leader.configuration.isVoter($1.uid) && $1.core.commitIndex >= leader.configurationIndex
            }
            return leader.configuration.members.count == size && level.count == size
        }
        return reached("have \(size) voters and no other member: \(state(of: cluster))", isAtRest)
    }

    private func crashLeaders(of cluster: ClusterID, among nodes: [Int], _ random: inout Randomness) -> Bool {
        for _ in 0..<random.number(1...3) {
            _ = advance(for: Self.healLimit) { self.leader(of: cluster) != nil }
            wait(random.time(0...random.pick([20_000_000, 300_000_000])))
            guard let host = leader(of: cluster)?.host else { continue }
            turnOff(host, &random)
            wait(random.time(0...1_500_000_000))
            turnOn(host, &random)
        }
        return serve(nodes)
    }

    /// Cancels a move in progress after a random delay, by requesting a move of the old member to its current node.
    private func cancelMove(of cluster: ClusterID, _ scenarioClient: ScenarioClient, _ random: inout Randomness) {
        wait(random.time(0...500_000_000))
        guard let (host, leader) = leader(of: cluster), let move = leader.core.configuration.move,
            let old = leader.core.configuration.member(move.old)
        else { return }
        let change = MemberChange.move(old.uid, to: old.id.node)
        let asked = scenarioClient.ask(
            .changeMembers(leader.uid, change, waits: true, timeoutMilliseconds: 3_000), of: host)
        _ = advance(for: 4_000_000_000) { scenarioClient.response(asked) != nil }
    }

    /// Waits up to a second for the start of a move to be committed, and then deletes `member` on its node.
    private func lose(_ member: Member, of cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        _ = advance(for: 1_000_000_000) { self.leader(of: cluster)?.server.core.committedConfiguration.move != nil }
        guard let (host, server) = servers(of: cluster).first(where: { $1.uid == member.uid }) else { return true }
        return delete(server.uid, of: scenarioName, on: host, scenarioClient)
    }
}
