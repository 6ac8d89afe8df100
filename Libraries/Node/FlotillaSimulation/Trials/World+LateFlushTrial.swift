import FlotillaKernel
import FlotillaLog
import FlotillaWire

/// A member whose disk takes seconds to write segments.
extension World {
    /// A leader that is cut off takes commands that are never committed, and begins to write them into a segment.
    /// Before the write ends, a new leader overwrites them. The member must not mistake the new entries for written and
    /// drop them.
    func tryLateFlush(_ nodes: [Int], _ trialClient: TrialClient, _ random: inout Randomness) -> Bool {
        let (one, two, three) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, machine: "kv", on: [one, two, three])
        guard start(request, by: trialClient, at: one), lead(request.cluster, one),
            let server = leader(of: request.cluster)?.server
        else { return false }
        let disk = computers[one].disk
        defer { disk.troubles = FileTroubles() }
        cut(one, from: [two, three])
        disk.troubles.lateOperations = 1_000
        disk.troubles.lateness = 4_000_000_000
        // When a file of the log is full, the commands in it go into a segment.
        for _ in 0..<2 * plan.options.walFileBytes / TrialClient.longBytes {
            _ = trialClient.write(to: server, on: one)
        }
        let hasOther = advance(for: Self.healLimit) { self.leader(of: request.cluster).map { $0.host != one } ?? false }
        guard reached("have another leader: \(state(of: request.cluster))", hasOther),
            write(TrialClient.keys, to: request.cluster, from: trialClient)
        else { return false }
        join(one, with: [two, three])
        var isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        if !isLevel, computers[one].serving?.kernel?.isLogAtLimit == true {
            // A full log waits for the segments of all its servers, which can take minutes on this disk.
            disk.troubles = FileTroubles()
            isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        }
        guard reached("be level: \(state(of: request.cluster))", isLevel) else { return false }
        if server.log.work.isWritingSegments { report.count("entries overwritten while they were flushed") }
        disk.troubles = FileTroubles()
        let isWritten = advance(for: Self.healLimit) { !server.log.work.isWritingSegments }
        return reached("write segments: \(state(of: request.cluster))", isWritten)
            && areWhole(request.cluster, trialClient)
    }
}
