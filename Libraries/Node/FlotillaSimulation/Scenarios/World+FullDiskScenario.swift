import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which the disks of a cluster's nodes are full.
extension World {
    /// Fills the disk of the leader of a three- or five-member cluster. Another member must become leader while a
    /// majority still has disk space. When all disks are full, the cluster must still have a leader that answers
    /// queries.
    func tryFullDisk(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(nodes.count >= 5 && random.chance(perMille: 500) ? 5 : 3))
        let request = startRequest(&random, on: members)
        guard start(request, by: scenarioClient, at: members[0]), fill(1, of: request.cluster, from: scenarioClient),
            let leader = leader(of: request.cluster)
        else { return false }
        computers[leader.host].disk.isFull = true
        // Write more than fits into the preallocated write-ahead log files.
        let files = plan.options.walSettings(in: "").maxPreparedFiles + 2
        guard fill(files, of: request.cluster, from: scenarioClient) else { return false }
        for member in members { computers[member].disk.isFull = true }
        // Sometimes restart a member, but not on copy-on-write disks. Overwriting needs free space there too, so a new
        // leader may be unable to write its first entry.
        if random.chance(perMille: 500), !plan.options.disk.copiesOnWrite {
            let hurt = random.pick(members)
            computers[hurt].kill("killed")
            computers[hurt].disk.isFull = false
            computers[hurt].startSoon(after: random.time(0...500_000_000))
        }
        _ = advance(for: random.time(1_000_000_000...10_000_000_000)) { false }
        let answers = reached(
            "answer without room: \(state(of: request.cluster))", isAnswering(request, scenarioClient))
        for member in members { computers[member].disk.isFull = false }
        return answers && takesCommands(request.cluster, from: scenarioClient) && haveWrittenAll(request.cluster)
    }

    /// Waits until each member has durably written the entries that it missed while its disk was full. This can be
    /// slow, because the entries may fill the write-ahead log, which then waits for them to be flushed to segments.
    private func haveWrittenAll(_ cluster: ClusterID) -> Bool {
        let committed = servers(of: cluster).map(\.server.core.commitIndex).max() ?? .zero
        let isWritten = advance(for: Self.healLimit) { [self] in
            servers(of: cluster).allSatisfy { $0.server.core.durableIndex >= committed }
        }
        return reached("write what was missed: \(state(of: cluster))", isWritten)
    }

    /// Returns whether the cluster's leader answers a linearizable query within `healLimit`. Also returns `true` if a
    /// new leader cannot serve because the disks filled up during the leadership transfer (see `ranOutDuringHandover`).
    private func isAnswering(_ request: ClientRequest.StartCluster, _ scenarioClient: ScenarioClient) -> Bool {
        var asked: UInt64?
        let isAnswered = advance(for: Self.healLimit) { [self] in
            if let number = asked, scenarioClient.number(number) != nil { return true }
            guard asked.map(scenarioClient.isOver) ?? true, let leader = leader(of: request.cluster) else {
                return false
            }
            asked = scenarioClient.total(of: leader.server.uid, on: leader.host)
            return false
        }
        return isAnswered || ranOutDuringHandover(request.cluster)
    }

    /// Returns whether the leadership was transferred to members whose write-ahead logs had space for their votes, but
    /// not for the new leader's first entry. This can happen on copy-on-write disks, and cannot be predicted.
    private func ranOutDuringHandover(_ cluster: ClusterID) -> Bool {
        guard plan.options.disk.copiesOnWrite, let leader = leader(of: cluster)?.server else { return false }
        let unwritten = servers(of: cluster).count { $0.server.core.durableIndex < leader.core.lastIndex }
        return !leader.core.readyToServe && 2 * unwritten > leader.core.configuration.voters.count
    }
}
