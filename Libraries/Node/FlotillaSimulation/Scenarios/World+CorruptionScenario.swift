import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// A scenario in which members' segment files are lost or corrupted.
extension World {
    /// Tests recovery when members of a three-member cluster, one at a time, lose a segment or have a bit flipped in a
    /// segment. Each member must recover before the next is corrupted.
    func tryCorruption(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: "kv", on: members)
        guard start(request, by: scenarioClient, at: members[0]) else { return false }
        for _ in 0..<random.number(1...3) {
            guard fill(plan.options.logFilesBehind + 1, of: request.cluster, from: scenarioClient) else { return false }
            if random.chance(perMille: 700) { takeSnapshots(of: request.cluster, scenarioClient) }
            guard areWhole(request.cluster, scenarioClient) else { return false }
            let hurt = random.pick(members)
            guard let server = servers(of: request.cluster).first(where: { $0.host == hurt })?.server else { continue }
            let computer = computers[hurt]
            let directory = SegmentFormat.directory(of: server.uid, in: "/data/servers")
            let floor = server.log.floorIndex
            let old = server.log.segments.segments.filter { $0.last <= floor }
                .map { "\(directory)/\(SegmentFormat.fileName($0.number))" }.filter { computer.disk.exists($0) }
            computer.kill("killed")
            // Mark the disk as corrupted so that the member may be replaced, which happens if the other members no
            // longer have the missing data.
            computer.isCorrupted = true
            if let file = old.first, random.chance(perMille: 600) {
                computer.disk.loseFile(file)
            } else {
                _ = computer.disk.corruptSegment(in: directory, using: &random)
            }
            computer.startSoon(after: random.time(0...500_000_000))
            guard reached("start n\(hurt + 1)", advance(for: Self.healLimit) { self.allNodesServe }),
                areWhole(request.cluster, scenarioClient)
            else {
                return false
            }
        }
        // Delete the cluster before clearing `isCorrupted`, to remove any corruption that was never read and repaired.
        guard delete(request.cluster, scenarioClient) else { return false }
        for number in members { computers[number].isCorrupted = false }
        return true
    }

    /// Deletes a scenario's cluster, and waits until none of its members is running.
    func delete(_ cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        guard advance(for: Self.healLimit, until: { self.leader(of: cluster) != nil }), let leader = leader(of: cluster)
        else { return reached("lead: \(state(of: cluster))", false) }
        let gone = answer(
            to: .deleteCluster(leader.server.uid, timeoutMilliseconds: 5_000), of: leader.host, by: scenarioClient)
        let isGone = advance(for: Self.healLimit) { self.servers(of: cluster).isEmpty }
        return reached("delete: \(said(gone)), \(state(of: cluster))", isGone)
    }
}
