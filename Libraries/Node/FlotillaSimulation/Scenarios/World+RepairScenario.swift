import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Scenarios for segment repairs that random faults rarely cause.
extension World {
    /// Tests a three-member cluster in which one member has a corrupted entry, one lacks that entry because it caught
    /// up from a snapshot, and the third is down. The first two members must keep serving. The corrupted member cannot
    /// be repaired yet, but its node must still release old write-ahead log files.
    func tryLonelyRepair(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (whole, hurt, late) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, on: [whole, hurt, late])
        guard start(request, by: scenarioClient, at: whole), lead(request.cluster, whole) else { return false }
        for other in [whole, hurt] {
            network.block(from: late, to: other)
            network.block(from: other, to: late)
        }
        let isFilled = fill(plan.options.logFilesBehind + 2, of: request.cluster, from: scenarioClient)
        if let leader = leader(of: request.cluster) {
            // Take a snapshot so that the leader compacts its log, and the lagging member never receives the old
            // entries.
            _ = scenarioClient.ask(.takeSnapshot(leader.server.uid, timeoutMilliseconds: 3_000), of: leader.host)
        }
        wait(random.time(500_000_000...3_000_000_000))
        for other in [whole, hurt] {
            network.unblock(from: late, to: other)
            network.unblock(from: other, to: late)
        }
        guard isFilled else { return false }
        let isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        guard reached("be level: \(state(of: request.cluster))", isLevel) else { return false }
        guard let server = servers(of: request.cluster).first(where: { $0.host == hurt })?.server else { return true }
        let directory = SegmentFormat.directory(of: server.uid, in: "/data/servers")
        computers[hurt].kill("killed")
        _ = computers[hurt].disk.corruptSegment(in: directory, using: &random)
        // Mark the disk as corrupted so that the member may be replaced, because no intact copy of the entry may
        // survive.
        computers[hurt].isCorrupted = true
        computers[whole].losePower()
        computers[hurt].startSoon(after: random.time(0...500_000_000))
        defer { computers[whole].restorePower() }
        guard fill(plan.options.logFilesBehind + 3, of: request.cluster, from: scenarioClient) else { return false }
        let isFree = advance(for: Self.healLimit) {
            self.letsGo(self.computers[hurt]) && self.letsGo(self.computers[late])
        }
        guard reached("let go: \(whatIsHeld)", isFree) else { return false }
        computers[whole].restorePower()
        guard delete(request.cluster, scenarioClient) else { return false }
        computers[hurt].isCorrupted = false
        return true
    }

    /// Tests the repair of a segment whose beginning is covered by a snapshot. A partitioned leader writes committed
    /// and uncommitted entries into one segment, and takes a snapshot. Of the covered part, the repair keeps only the
    /// entries to which the snapshot refers. The member must still be able to read the rest of its log from the
    /// repaired segment.
    func tryCoveredRepair(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (one, two, three) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, machine: "kv", on: [one, two, three])
        // Change the leader after the writes. No snapshot refers to a term's first entry, so the repaired segment will
        // have a gap after the values.
        guard start(request, by: scenarioClient, at: two), lead(request.cluster, two),
            write(random.number(1...4), to: request.cluster, from: scenarioClient), lead(request.cluster, one)
        else { return false }
        cut(one, from: [two, three])
        cut(two, from: [three])
        if hasUncommittedInSegments(request.cluster, on: one, scenarioClient) {
            takeSnapshots(of: request.cluster, on: [one], scenarioClient)
        }
        // The first member has the longest log, so it becomes leader again and commits all of its entries.
        join(one, with: [two, three])
        let takes = write(ScenarioClient.keys, to: request.cluster, from: scenarioClient)
        join(two, with: [three])
        guard takes, areWhole(request.cluster, scenarioClient) else { return false }
        guard let server = servers(of: request.cluster).first(where: { $0.host == one })?.server,
            let floor = server.log.floor?.index, let segment = server.log.segments.lookUp(floor.next),
            segment.first < floor
        else { return true }
        report.count("damaged segments that a snapshot covers in part")
        let computer = computers[one]
        let directory = SegmentFormat.directory(of: server.uid, in: "/data/servers")
        computer.kill("killed")
        computer.isCorrupted = true
        computer.disk.flipBit(
            "\(directory)/\(SegmentFormat.fileName(segment.number))",
            offset: SegmentFormat.entriesOffset + random.number(segment.entryBytes / 2...segment.entryBytes - 1), bit: 0
        )
        computer.startSoon(after: random.time(0...500_000_000))
        guard reached("start n\(one + 1)", advance(for: Self.healLimit) { self.allNodesServe }),
            areWhole(request.cluster, scenarioClient), delete(request.cluster, scenarioClient)
        else { return false }
        computer.isCorrupted = false
        return true
    }

    /// Whether a cluster has `count` running members, and all have applied the same entries.
    func areLevel(_ cluster: ClusterID, count: Int = 3) -> Bool {
        let servers = servers(of: cluster).map(\.server)
        return servers.count == count && Set(servers.map(\.applied)).count == 1
    }
}
