import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// A scenario in which a leader's disk takes seconds to read the entries that the leader must send.
extension World {
    /// Tests that entries which were overwritten during a slow disk read are never sent to a follower. A partitioned
    /// leader appends commands that are never committed, and restarts so that it has them only in segments. It becomes
    /// leader again and reads them for a follower. Before the read finishes, another leader overwrites them, and the
    /// new entries reach segments too.
    func tryLateRead(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (one, two, three) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, on: [one, two, three])
        let disk = computers[one].disk
        guard start(request, by: scenarioClient, at: one), lead(request.cluster, one),
            takesCommands(request.cluster, from: scenarioClient)
        else { return false }
        defer { disk.troubles = FileTroubles() }
        cut(one, from: [two, three])
        cut(two, from: [three])
        let isAlone = hasUncommittedInSegments(request.cluster, on: one, scenarioClient)
        computers[one].kill("killed")
        computers[one].startSoon(after: 0)
        _ = advance(for: Self.healLimit) { self.computers[one].serving != nil }
        join(three, with: [one])
        let reads = isAlone && advance(for: 5_000_000_000, every: 0) { self.isReading(request.cluster, on: one) }
        if reads { delayOne(of: disk, by: random.time(5_000_000_000...30_000_000_000)) }
        wait(random.time(0...300_000_000))
        cut(three, from: [one])
        join(two, with: [three])
        _ = advance(for: 5_000_000_000) { self.leader(of: request.cluster)?.host == two }
        cut(three, from: [two])
        join(two, with: [one])
        let isOverwritten = reads && lead(request.cluster, two, within: 5_000_000_000)
        if isOverwritten {
            guard fill(plan.options.logFilesBehind + 2, of: request.cluster, from: scenarioClient) else { return false }
            _ = lead(request.cluster, one, within: 3_000_000_000)
        }
        // Reconnect the follower before the slow read finishes, because the leader discards the result unless a
        // follower needs it.
        join(three, with: [one])
        if isOverwritten { _ = advance(for: 30_000_000_000) { !self.isReading(request.cluster, on: one) } }
        join(three, with: [two])
        guard takesCommands(request.cluster, from: scenarioClient) else { return false }
        let isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        return reached("be level: \(state(of: request.cluster))", isLevel)
    }

    /// Returns whether the member on `host` is the leader and is reading entries from disk to send them to a follower.
    private func isReading(_ cluster: ClusterID, on host: Int) -> Bool {
        guard let leader = leader(of: cluster), leader.host == host else { return false }
        return leader.server.segmentReads.isFetching
    }

    /// Delays the next operation on a member's file by a random time of up to `nanoseconds`. Later operations are not
    /// delayed.
    func delayOne(of disk: SimulatedDisk, by nanoseconds: UInt64) {
        disk.troubles.lateOperations = 1_000
        disk.troubles.lateness = nanoseconds
        let late = disk.counts.lateOperations
        _ = advance(for: 100_000_000, every: 0) { disk.counts.lateOperations > late }
        disk.troubles.lateOperations = 0
    }

    /// Sends a partitioned leader enough commands to fill two write-ahead log files.
    ///
    /// - Returns: Whether the leader has flushed uncommitted entries to segments.
    func hasUncommittedInSegments(_ cluster: ClusterID, on host: Int, _ scenarioClient: ScenarioClient) -> Bool {
        guard let server = servers(of: cluster).first(where: { $0.host == host })?.server else { return false }
        for _ in 0..<2 * plan.options.walFileBytes / ScenarioClient.longBytes {
            _ = scenarioClient.write(to: server, on: host)
        }
        return advance(for: 3_000_000_000) {
            server.core.lastIndex > server.core.commitIndex && server.log.flushed > server.core.commitIndex
        }
    }
}
