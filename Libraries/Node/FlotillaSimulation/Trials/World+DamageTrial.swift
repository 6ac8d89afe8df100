import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Members that lose files.
extension World {
    /// Three members take turns to lose a segment, a sector of a segment, or a bit. Each must be repaired before the
    /// next is damaged.
    func tryDamage(_ nodes: [Int], _ trialClient: TrialClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: "kv", on: members)
        guard start(request, by: trialClient, at: members[0]) else { return false }
        for _ in 0..<random.number(1...3) {
            guard fill(plan.options.logFilesBehind + 1, of: request.cluster, from: trialClient) else { return false }
            if random.chance(perMille: 700) { takeSnapshots(of: request.cluster, trialClient) }
            guard areWhole(request.cluster, trialClient) else { return false }
            let hurt = random.pick(members)
            guard let server = servers(of: request.cluster).first(where: { $0.host == hurt })?.server else { continue }
            let computer = computers[hurt]
            let directory = SegmentFormat.directory(of: server.uid, in: "/data/servers")
            let floor = server.log.floorIndex
            let old = server.log.segments.segments.filter { $0.last <= floor }
                .map { "\(directory)/\(SegmentFormat.fileName($0.number))" }.filter { computer.disk.exists($0) }
            computer.kill("killed")
            // The member may need data that the others no longer keep. It is then replaced.
            computer.isDamaged = true
            if let file = old.first, random.chance(perMille: 600) {
                computer.disk.loseFile(file)
            } else {
                _ = computer.disk.damageSegment(in: directory, using: &random)
            }
            computer.startSoon(after: random.time(0...500_000_000))
            guard reached("start n\(hurt + 1)", advance(for: Self.healLimit) { self.allNodesServe }),
                areWhole(request.cluster, trialClient)
            else {
                return false
            }
        }
        // Deleting the cluster also removes any damage that was never read.
        guard delete(request.cluster, trialClient) else { return false }
        for number in members { computers[number].isDamaged = false }
        return true
    }

    /// Deletes a trial's cluster, and waits until none of its servers runs any more.
    func delete(_ cluster: ClusterID, _ trialClient: TrialClient) -> Bool {
        guard advance(for: Self.healLimit, until: { self.leader(of: cluster) != nil }), let leader = leader(of: cluster)
        else { return reached("lead: \(state(of: cluster))", false) }
        let gone = answer(
            to: .deleteCluster(leader.server.uid, timeoutMilliseconds: 5_000), of: leader.host, by: trialClient)
        let isGone = advance(for: Self.healLimit) { self.servers(of: cluster).isEmpty }
        return reached("delete: \(said(gone)), \(state(of: cluster))", isGone)
    }
}
