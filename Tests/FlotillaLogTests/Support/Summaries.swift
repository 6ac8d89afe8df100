import FlotillaStorage
import FlotillaWire
import NIOCore

@testable import FlotillaLog

// Short descriptions of the store's actions, which tests compare with expected strings. A snapshot is identified by its
// index.

extension StorageJob.Work {
    var summary: String {
        switch self {
        case .flush(let order):
            [order.thinned.indexes.map { "thin \($0)" }, order.regions.indexes.map { "flush \($0)" }]
                .compactMap { $0 }.joined(separator: ", ")
        case .snapshot(let order): "write \(order.kind) \(order.metadata.index)"
        case .promote(let file): "promote \(file.index)"
        case .compact(let order): order.isMajor ? "major compaction" : "minor compaction"
        case .examine(let order): "examine \(order.slice.range)"
        case .repair(let order, let entries): "repair \(order.slice.range) with \(entries.readableBytes) bytes"
        case .findGaps: "find gaps"
        case .fillGaps(_, let entries): "fill gaps with \(entries.readableBytes) bytes"
        case .removeSegments(let numbers): "remove segments \(numbers)"
        case .removeSnapshots(let files): "remove snapshots \(files.map(\.index))"
        case .verify(let file): "verify \(file.index)"
        case .readChunk(let file, _, let position): "read \(file.index) \(position.summary)"
        case .writeChunk(let order): "write \(order.snapshot.index) \(order.position.summary)"
        case .commit(let name): "commit \(name.index)"
        default: "\(self)"
        }
    }
}

extension WALRecord {
    var summary: String {
        switch self {
        case .entries(let record): "entries \(record.first)...\(record.last)"
        case .truncated(_, let index): "truncated from \(index)"
        case .snapshotFloor(_, let index, _): "floor \(index)"
        case .serverLost: "server lost"
        case .filesReleased(let oldest): "released before \(oldest)"
        default: "\(self)"
        }
    }
}

extension LogMessage {
    var summary: String {
        switch self {
        case .offer(let name, let member): "offer \(name.index) to \(member.letter)"
        case .chunkRequest(let request):
            "ask \(request.address.target.letter) for \(request.snapshot.index) \(request.position.summary)"
        case .chunk(let part, _): part.content == .gone ? "gone" : "chunk \(part.position.summary)"
        case .entriesRequest(let request): "ask \(request.address.target.letter) for \(request.indexes)"
        }
    }
}

extension LogEvent {
    var summary: String {
        switch self {
        case .flushed: "flushed"
        case .compacted(let removed, let written): "compacted \(removed) into \(written)"
        case .compactionLacksSpace: "compaction lacks space"
        case .reclaimStarted: "reclaim started"
        case .readFailed: "read failed"
        case .readersDropped(let index, let members): "dropped readers from \(index), members: \(members.count)"
        case .repairStarted: "repair started"
        case .repairFinished(let count): "repaired \(count)"
        case .repairAbandoned(let index, let isCorrupted, let needsReplacement):
            "abandoned \(isCorrupted ? "damaged" : "missing") \(index)\(needsReplacement ? ", needs replacement" : "")"
        case .snapshotWritten(let file): "\(file.kind) written"
        case .snapshotFailed: "snapshot failed"
        case .snapshotVerified(_, let error): error == nil ? "snapshot verified" : "snapshot unreadable"
        case .incomingSnapshot(.started(let name, nil)): "receiving \(name.index)"
        case .incomingSnapshot(.started(let name, let old?)): "receiving \(name.index) instead of \(old.index)"
        case .incomingSnapshot(.chunkWritten): "chunk written"
        case .incomingSnapshot(.committed): "transfer committed"
        case .incomingSnapshot(.failed(.abandoned)): "transfer abandoned"
        case .incomingSnapshot(.failed(.notWritten)): "transfer not written"
        case .incomingSnapshot(.failed(.cancelled)): "transfer cancelled"
        }
    }
}

extension SnapshotPosition {
    var summary: String {
        switch self {
        case .file(let offset): "at \(offset)"
        case .entries(let index): "after entry \(index)"
        }
    }
}

extension ServerUID {
    var letter: String { String(low, radix: 16, uppercase: true) }
}

extension [MemoryTable.Region] {
    var indexes: ClosedRange<LogIndex>? { last.map { self[0].first...$0.last } }
}
