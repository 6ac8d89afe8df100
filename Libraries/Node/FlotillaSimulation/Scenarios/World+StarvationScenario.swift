import FlotillaConsensus
import FlotillaKernel
import FlotillaWire

/// A scenario in which clusters outgrow the disk or memory of one node. That node's members must remain voters while
/// the data does not fit, and must catch up without an operator once most of the data is deleted.
extension World {
    private static let smallNodeBytes = 3 << 20
    /// The number of items to store. Together, they take about twice the capacity of the small node.
    private static let starvingItems = 480

    func tryStarvedMembers(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let small = computers[nodes[0]]
        if random.chance(perMille: 200) { return tryBlockedReclaiming(on: small, nodes, scenarioClient, &random) }
        let lacksMemory = random.chance(perMille: 250)
        let count = lacksMemory ? 1 : random.pick([1, 1, 6])
        let large = (0..<count).compactMap {
            hoarder("large\($0)", lacksMemory ? "queue" : random.pick(["kv", "queue"]), nodes, scenarioClient, &random)
        }
        guard large.count == count, let neighbour = hoarder("neighbour", "kv", nodes, scenarioClient, &random) else {
            return false
        }
        let clusters = (large + [neighbour]).map(\.cluster)
        let items = Self.starvingItems / count
        if !lacksMemory { limitDisk(of: small, to: Self.smallNodeBytes) }
        guard reached("fill the clusters", large.allSatisfy { $0.fill(atMost: items) == items }) else { return false }
        if lacksMemory { (small.isAboveMemory, small.memoryBytes) = (true, Self.smallNodeBytes) }
        if lacksMemory || random.chance(perMille: 300), !restartAll([small.number]) { return false }
        wait(random.time(0...40_000_000_000))
        if count == 1, leader(of: clusters[0])?.server.core.configuration.voters.count ?? nodes.count < nodes.count {
            fail(.wayOut, "a member has lost its vote, although no replacement fits on its node")
        }
        let deleted = (0..<items).filter { $0 % 10 > 0 }
        guard reached("delete data", large.allSatisfy { $0.delete(deleted) } && neighbour.overwrite(times: 1)) else {
            return false
        }
        if random.chance(perMille: 400) {
            wait(random.time(0...15_000_000_000))
            guard restartAll([random.pick(nodes)]) else { return false }
        }
        if !advance(for: 180_000_000_000, until: { clusters.allSatisfy { hasCaughtUp(small, in: $0) } }) {
            let files = small.disk.names.files.map { "\($0.path) \($0.file.cached.count)" }
            let states = clusters.filter { !hasCaughtUp(small, in: $0) }.map(state)
            fail(
                .wayOut,
                "\(small.name) has not recovered after deletions, with the files \(files): \(states)"
            )
        }
        return endAll(clusters, scenarioClient)
    }

    /// Simulates another program using all free disk space. The node must still be able to reclaim the space of deleted
    /// data.
    private func tryBlockedReclaiming(
        on small: Computer, _ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> Bool {
        let items = Self.starvingItems / 2
        guard let large = hoarder("large", random.pick(["kv", "queue"]), nodes, scenarioClient, &random),
            reached("fill the cluster", large.fill(atMost: items) == items)
        else { return false }
        wait(10_000_000_000)
        let size = small.disk.usedBytes
        limitDisk(of: small, to: size)
        guard reached("delete data", large.delete((0..<items).filter { $0 % 10 > 0 })) else { return false }
        let hasRecovered = advance(for: 180_000_000_000) {
            hasCaughtUp(small, in: large.cluster) && small.disk.usedBytes < size - Self.smallNodeBytes / 2
        }
        if !hasRecovered { fail(.wayOut, "\(small.name) has not reclaimed deleted data: \(state(of: large.cluster))") }
        return endAll([large.cluster], scenarioClient)
    }

    private func limitDisk(of computer: Computer, to size: Int) {
        computer.disk.capacityBytes = size
        computer.measuredDiskBytes = size
        repeatUntilEnd { computer.reportDisk() }
    }

    private func hasCaughtUp(_ computer: Computer, in cluster: ClusterID) -> Bool {
        guard let leader = leader(of: cluster)?.server,
            let member = servers(of: cluster).first(where: { $0.host == computer.number })?.server
        else { return false }
        return leader.core.configuration.isVoter(member.uid) && member.failure == nil
            && member.applied == leader.core.lastIndex
    }
}
