import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which a cluster needs the votes of members whose snapshots are corrupted.
extension World {
    /// Corrupts the snapshots of members while their nodes are down: one of two members, two of three, or one of four
    /// while another is down. The cluster has no majority without the corrupted members, but must keep accepting
    /// commands and replace those members.
    func tryCorruptedMembers(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(random.number(2...4)))
        let hurt = Array(members.prefix(members.count == 3 ? 2 : 1))
        let down = members.count == 4 ? [members[3]] : []
        let request = startRequest(&random, on: members)
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: random.pick(members)),
            takesCommands(cluster, from: scenarioClient),
            reached(
                "be level: \(state(of: cluster))",
                advance(for: Self.healLimit) { self.agree(cluster, count: members.count) })
        else { return false }
        takeSnapshots(of: cluster, on: hurt, scenarioClient)
        let victims = servers(of: cluster).filter { hurt.contains($0.host) }.map { ($0.host, $0.server.uid) }
        for host in hurt + down { computers[host].kill("killed") }
        for (host, uid) in victims { corruptSnapshots(of: uid, on: computers[host], &random) }
        let delay = random.pick([0, 15_000_000, 60_000_000] as [UInt64])
        for host in hurt { network.slow(from: host, to: members[hurt.count], by: delay) }
        for host in hurt { turnOn(host, &random) }
        guard serve(hurt) else { return false }
        if random.chance(perMille: 400) {
            wait(random.time(0...2_000_000_000))
            let host = random.pick(members.filter { !down.contains($0) })
            computers[host].kill("killed")
            turnOn(host, &random)
        }
        guard takesCommands(cluster, from: scenarioClient) else { return false }
        wait(random.time(0...3_000_000_000))
        for host in down { turnOn(host, &random) }
        let isWhole = advance(for: Self.healLimit) { self.agree(cluster, count: members.count) }
        for host in hurt { network.slow(from: host, to: members[hurt.count], by: 0) }
        guard reached("replace the damaged members: \(state(of: cluster))", isWhole), end(cluster, scenarioClient),
            isGone(cluster)
        else { return false }
        // The disks are intact again, because the corrupted files were deleted with the cluster.
        for host in hurt { computers[host].isCorrupted = false }
        return true
    }

    /// The length of the block that terminates a snapshot file.
    private static var endBlockBytes: Int { 64 }

    /// Flips a bit in each of a member's snapshot files, either in the final block or in the block before it.
    private func corruptSnapshots(of server: ServerUID, on computer: Computer, _ random: inout Randomness) {
        let directory = SegmentFormat.directory(of: server, in: "/data/servers")
        computer.isCorrupted = true
        for path in computer.disk.names(in: directory).filter({ $0.hasSuffix(".snap") }).map({ "\(directory)/\($0)" }) {
            guard let length = computer.disk.contents(path)?.count else { continue }
            let offset = length - 1 - random.pick([0, Self.endBlockBytes])
            computer.disk.flipBit(path, offset: offset, bit: random.number(0...7))
        }
    }
}
