import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Scenarios in which a partitioned leader has entries that no other member has.
extension World {
    /// Lets a partitioned leader append the removal of a member. The other members elect a leader that overwrites the
    /// entry, after which all three members must be voters again.
    func tryLostChange(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (one, others) = (nodes[0], [nodes[1], nodes[2]])
        let request = startRequest(&random, machine: "kv", on: [one] + others)
        guard start(request, by: scenarioClient, at: one), lead(request.cluster, one),
            write(1, to: request.cluster, from: scenarioClient)
        else { return false }
        guard let server = servers(of: request.cluster).first(where: { $0.host == one })?.server,
            let removed = server.core.configuration.members.first(where: { $0.uid != server.uid })
        else { return true }
        cut(one, from: others)
        // A client's request would be refused, because the leader first checks that it can still commit.
        _ = computers[one].serving?.act { $0.removeMember(removed.id, from: scenarioName) }
        let isReplaced = advance(for: Self.healLimit) {
            self.servers(of: request.cluster).contains { $0.host != one && $0.server.core.readyToServe }
        }
        join(one, with: others)
        guard reached("elect another leader", isReplaced), write(1, to: request.cluster, from: scenarioClient)
        else { return false }
        let isUndone = advance(for: Self.healLimit) {
            self.areLevel(request.cluster)
                && self.servers(of: request.cluster).allSatisfy { $0.server.core.configuration.voters.count == 3 }
        }
        return reached("undo the change: \(state(of: request.cluster))", isUndone)
            && delete(request.cluster, scenarioClient)
    }

    /// Corrupts the only copy of an uncommitted entry, and lets the member that has it win an election. The cluster can
    /// commit again only under a leader with a shorter log.
    func tryUnreadableTail(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (one, two, three) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, machine: "kv", on: [one, two, three])
        guard start(request, by: scenarioClient, at: one), lead(request.cluster, one) else { return false }
        cut(one, from: [two, three])
        cut(two, from: [three])
        let computer = computers[one]
        if hasUncommittedInSegments(request.cluster, on: one, scenarioClient),
            let server = servers(of: request.cluster).first(where: { $0.host == one })?.server,
            let segment = server.log.segments.lookUp(server.log.flushed)
        {
            let directory = SegmentFormat.directory(of: server.uid, in: "/data/servers")
            computer.kill("killed")
            computer.isCorrupted = true
            computer.disk.flipBit(
                "\(directory)/\(SegmentFormat.fileName(segment.number))",
                offset: SegmentFormat.entriesOffset + segment.entryBytes - 1, bit: 0)
            computer.startSoon(after: random.time(0...500_000_000))
        }
        join(one, with: [two, three])
        // Only the first member can win now. A faulty disk may prevent its election, which is harmless.
        _ = advance(for: 10_000_000_000) { self.leader(of: request.cluster) != nil }
        join(two, with: [three])
        guard write(ScenarioClient.keys, to: request.cluster, from: scenarioClient),
            delete(request.cluster, scenarioClient)
        else { return false }
        computer.isCorrupted = false
        return true
    }
}
