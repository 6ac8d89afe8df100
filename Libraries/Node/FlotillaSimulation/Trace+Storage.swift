import FlotillaStorage
import FlotillaWire
import NIOCore

/// Adds a node's storage jobs and write-ahead log records to the trace's hash. They are too numerous to keep as events.
extension Trace {
    /// Adds a record that the kernel has submitted to the write-ahead log to the trace's hash.
    package mutating func mix(_ record: WALRecord) {
        mix(record.uid?.low ?? 0)
        switch record {
        case .entries(let entries):
            mix(all: 1, entries.first.rawValue, entries.last.rawValue, UInt64(entries.epoch.rawValue))
            mix(all: entries.lastTerm.rawValue, UInt64(entries.bytes.readableBytes))
        case .hardState(_, let state): mix(all: 2, state.term.rawValue, state.vote?.low ?? 0)
        case .truncated(_, let index): mix(all: 3, index.rawValue)
        case .serverCreated(let creation): mix(all: 4, creation.createdAt)
        case .serverDeleted(_, _, let index, let term): mix(all: 5, index.rawValue, term.rawValue)
        case .lastApplied(_, let index): mix(all: 6, index.rawValue)
        case .snapshotFloor(_, let index, let term): mix(all: 7, index.rawValue, term.rawValue)
        case .logEnd(_, let index, let term): mix(all: 8, index.rawValue, term.rawValue)
        case .peer(let peer): mix(all: 9, peer.incarnation.rawValue, peer.start)
        case .serverLost: mix(all: 10)
        case .filesReleased(let oldest): mix(all: 11, oldest)
        }
    }

    /// Adds a storage job that the kernel has started to the trace's hash.
    package mutating func mix(_ job: StorageJob) {
        mix(all: job.number, job.server.low, UInt64(job.limits?.maxBytes ?? 0))
        switch job.work {
        case .flush(let order):
            mix(all: 1, order.number, order.salt, order.isSeldomRead ? 1 : 0, UInt64(order.thinned.count))
            mix(file: order.snapshot)
            for region in order.thinned + order.regions { mix(all: region.first.rawValue, UInt64(region.count)) }
        case .read(let slices, let maxBytes):
            mix(all: 2, UInt64(maxBytes))
            for slice in slices { mix(slice) }
        case .lookUp(let entries, let maxBytes, let atLeast):
            mix(all: 3, UInt64(maxBytes), UInt64(atLeast))
            for entry in entries { mix(all: entry.index.rawValue, entry.segment?.number ?? 0) }
        case .snapshot(let order):
            mix(all: 4, order.metadata.index.rawValue, order.salt, order.kind == .snapshot ? 1 : 0)
        case .sumUp: mix(all: 5)
        case .promote(let file): mix(all: 6, file.index.rawValue)
        case .restore(let file, _): mix(all: 7, file.index.rawValue)
        case .compact(let order):
            mix(all: 8, order.through.rawValue, order.salt, order.suspect ?? 0, order.segments.nextNumber)
            mix(all: UInt64(order.maxBytes), order.isMajor ? 1 : 0, order.isThorough ? 1 : 0)
            for file in [order.snapshot] + order.pinned { mix(file: file) }
        case .examine(let order): mix(order, kind: 9)
        case .repair(let order, let entries): mix(order, kind: 10, bytes: entries.readableBytes)
        case .findGaps(let order): mix(order, kind: 11)
        case .fillGaps(let order, let entries): mix(order, kind: 12, bytes: entries.readableBytes)
        case .removeSegments(let numbers): for number in numbers { mix(all: 13, number) }
        case .removeSnapshots(let files): for file in files { mix(all: 14, file.index.rawValue) }
        case .verify(let file): mix(all: 15, file.index.rawValue)
        case .readChunk(let file, let segments, let position):
            mix(all: 16, file.index.rawValue, segments.nextNumber)
            mix(position)
        case .writeChunk(let order):
            mix(all: 17, order.snapshot.index.rawValue, order.number, order.salt)
            mix(order.position)
        case .commit(let name): mix(all: 18, name.index.rawValue)
        case .abandon: mix(all: 19)
        case .removeServer(let kept): mix(all: 20, kept == nil ? 0 : 1)
        case .tidyDiscards(let now, _, _): mix(all: 21, now)
        case .noteApprovals(let approvals): mix(all: 22, UInt64(approvals.count))
        case .noteRoster: mix(all: 23)
        case .markDirectory: mix(all: 24)
        case .noteTreeNames: mix(all: 25)
        case .noteDistrusted: mix(all: 26)
        case .noteRestores: mix(all: 27)
        case .keepSnapshot(let file, _, _): mix(all: 27, file.index.rawValue)
        }
    }

    private mutating func mix(all words: UInt64...) {
        for word in words { mix(word) }
    }

    private mutating func mix(file: SnapshotFile?) { mix(file?.index.rawValue ?? 0) }

    private mutating func mix(_ slice: SegmentSlice) {
        mix(all: slice.segment.number, slice.range.lowerBound.rawValue, slice.range.upperBound.rawValue)
    }

    private mutating func mix(_ order: RepairOrder, kind: UInt64, bytes: Int = 0) {
        mix(all: kind, order.through.rawValue, order.number, order.salt, UInt64(bytes))
        mix(order.slice)
        mix(file: order.snapshot)
    }

    private mutating func mix(_ order: GapsOrder, kind: UInt64, bytes: Int = 0) {
        mix(all: kind, order.end.rawValue, order.number, order.salt, UInt64(bytes))
        mix(file: order.snapshot)
    }

    private mutating func mix(_ position: SnapshotPosition) {
        switch position {
        case .file(let offset): mix(all: 0, offset)
        case .entries(let index): mix(all: 1, index.rawValue)
        }
    }
}
