import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Updates the metrics, the log output and the waiting requests after `LogStore` has worked on a member's files.
extension Engine {
    func handle(_ event: LogEvent, of server: HostedServer) {
        let id = server.creation.id
        switch event {
        case .flushed(let segments):
            server.counters.segmentsWritten += UInt64(segments)
            requestHeldBackEntries(of: server)
        case .compacted(let removed, let written):
            server.counters.segmentsRemoved += UInt64(removed)
            server.counters.segmentsRewritten += UInt64(written)
        case .compactionLacksSpace(let error): noteFullDisk(error, for: server.uid)
        case .reclaimStarted: server.counters.reclaims += 1
        case .readFailed(let reason):
            server.counters.failedReads += 1
            output.events.append(.readFailed(id, reason: reason))
        case .readersDropped(let index, let members):
            server.counters.readersGivenUp += 1
            output.events.append(.logNotKept(id, from: index, members: members.compactMap(server.name)))
        case .repairStarted(let segment): output.events.append(.repairBegan(id, segment: segment))
        case .repairFinished(let count):
            server.counters.entriesRepaired += UInt64(count)
            // The segment is repaired, so the member stops asking its leader for a replacement. The member asks again
            // if other entries are still missing.
            if server.failure == nil { server.nextReplacementRequest = nil }
            output.events.append(.repairEnded(id, entries: count))
        case .repairAbandoned(let index, let isCorrupted, let needsReplacement):
            let state = isCorrupted ? "which is damaged here" : "whose segment is gone here"
            let reason = "no member of \(server.creation.clusterName) has entry \(index) any more, \(state)"
            if needsReplacement { requestReplacement(of: server, because: reason) }
            output.events.append(.readFailed(id, reason: reason))
        case .snapshotWritten(let file):
            server.snapshotRetry.reset()
            server.counters.snapshotsWritten += 1
            if file.kind == .snapshot { forgetEarlierSizes(of: server) }
        case .snapshotFailed(let index, let error):
            let reason = String(error.message.prefix(1_000))
            snapshotFailed(error.code == .machine ? .machine(reason: reason) : .diskFull, at: index, for: server)
        case .snapshotVerified(let file, let error): snapshotVerified(file, error, of: server)
        case .incomingSnapshot(let progress): handle(progress, of: server)
        }
    }
}
