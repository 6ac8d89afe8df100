import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which clients compete for the same locks.
extension World {
    /// Runs clients that compete for locks, and occasionally pause for longer than their session lease, while leaders
    /// change and nodes are killed. No two clients may hold a lock at the same time, and each client must eventually be
    /// granted a lock.
    func tryLocks(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: "locks", on: members)
        guard start(request, by: scenarioClient, at: members[0]) else { return false }
        let holds = LockHolds()
        let clients = (0..<random.number(3...6)).map { _ in
            LockClient(request.cluster, holds, seed: random.bits(), world: self)
        }
        defer { for client in clients { client.close() } }
        for client in clients { client.start() }
        for _ in 0..<random.number(2...6) {
            wait(random.time(100_000_000...1_500_000_000))
            unsettle(request.cluster, members, scenarioClient, &random)
        }
        guard serve(members) else { return false }
        for client in clients { client.calmDown() }
        let before = clients.map(\.grants)
        let areServed = advance(for: Self.healLimit) { zip(clients, before).allSatisfy { $0.grants > $1 } }
        return reached("give each process a lock: \(state(of: request.cluster))", areServed)
    }

    /// Disturbs a cluster in one random way: kills the leader, partitions the leader for a while, transfers the
    /// leadership, or makes the members take snapshots.
    func unsettle(
        _ cluster: ClusterID, _ members: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) {
        let host = leader(of: cluster)?.host ?? members[0]
        switch random.number(0...3) {
        case 0:
            computers[host].kill("killed")
            computers[host].startSoon(after: random.time(0...500_000_000))
        case 1:
            let others = members.filter { $0 != host }
            cut(host, from: others)
            wait(random.time(100_000_000...2_000_000_000))
            join(host, with: others)
        case 2: _ = lead(cluster, random.pick(members), within: 500_000_000)
        default: takeSnapshots(of: cluster, scenarioClient)
        }
    }
}
