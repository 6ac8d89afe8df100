import FlotillaKernel
import FlotillaLog
import FlotillaWire

/// A scenario in which a member's disk takes seconds to write segments.
extension World {
    /// Makes a partitioned leader append commands that are never committed, and begin to flush them to a segment.
    /// Before the flush finishes, a new leader overwrites these entries. The member must not treat the new entries as
    /// flushed and drop them from memory.
    func tryLateFlush(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (one, two, three) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, machine: "kv", on: [one, two, three])
        guard start(request, by: scenarioClient, at: one), lead(request.cluster, one),
            let server = leader(of: request.cluster)?.server
        else { return false }
        let disk = computers[one].disk
        defer { disk.troubles = FileTroubles() }
        cut(one, from: [two, three])
        disk.troubles.lateOperations = 1_000
        disk.troubles.lateness = 4_000_000_000
        // Write enough to fill write-ahead log files, because a full file triggers the flush of its commands to a
        // segment.
        for _ in 0..<2 * plan.options.walFileBytes / ScenarioClient.longBytes {
            _ = scenarioClient.write(to: server, on: one)
        }
        let hasOther = advance(for: Self.healLimit) { self.leader(of: request.cluster).map { $0.host != one } ?? false }
        guard reached("have another leader: \(state(of: request.cluster))", hasOther),
            write(ScenarioClient.keys, to: request.cluster, from: scenarioClient)
        else { return false }
        join(one, with: [two, three])
        var isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        if !isLevel, computers[one].serving?.kernel?.engine.isLogAtLimit == true {
            // Restore the disk's speed if the write-ahead log is full. A full log waits until all members have flushed
            // their segments, which can take minutes on the slow disk.
            disk.troubles = FileTroubles()
            isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        }
        guard reached("be level: \(state(of: request.cluster))", isLevel) else { return false }
        if server.log.work.isWritingSegments { report.count("entries overwritten while they were flushed") }
        disk.troubles = FileTroubles()
        let isWritten = advance(for: Self.healLimit) { !server.log.work.isWritingSegments }
        return reached("write segments: \(state(of: request.cluster))", isWritten)
            && areWhole(request.cluster, scenarioClient)
    }
}
