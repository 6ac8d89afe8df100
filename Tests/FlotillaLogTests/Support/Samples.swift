import FlotillaWire
import Foundation
import NIOCore

@testable import FlotillaStorage

let cluster = ClusterID(high: 1, low: 1)
let memberA = ServerUID(high: 1, low: 0xA)
let memberB = ServerUID(high: 1, low: 0xB)
let stranger = ServerUID(high: 1, low: 0xF)
let stopError = FlotillaError(.unknownServer, "the server was stopped")

/// A 100-byte chunk. Every snapshot file in these tests consists of three such chunks.
let fileChunk = SnapshotPart.Content.file(bytes: ByteBuffer(repeating: 0, count: 100), length: 300)

/// Encodes entries of 100 bytes each.
func entries(_ indexes: [LogIndex], term: Term = 1) -> ByteBuffer {
    let body = ByteBuffer(repeating: 7, count: 100 - EntryHeader.byteCount)
    return indexes.reduce(into: ByteBuffer()) { $0.writeEntry(.command, body, at: $1, term, time: 0) }
}

func snapshotName(_ index: LogIndex) -> SnapshotName { SnapshotName(index: index, term: 1) }

func snapshotFile(_ index: LogIndex, of uid: ServerUID, kind: SnapshotKind = .snapshot, live: Int = 0) -> SnapshotFile {
    let directory = SnapshotDirectory(path: "data", server: uid, cluster: cluster)
    return SnapshotFile(directory: directory, kind: kind, index: index, term: 1, bytes: 300, liveCount: live)
}

func snapshotMetadata(_ index: LogIndex) -> SnapshotMetadata {
    SnapshotMetadata(
        cluster: cluster, index: index, term: 1, time: 0, machineVersion: MachineVersion(1), machine: "test",
        configuration: ClusterConfiguration(members: []), configurationIndex: .zero)
}

func segment(_ number: UInt64, _ range: ClosedRange<LogIndex>, of uid: ServerUID, kind: Segment.Kind) -> Segment {
    let count = range.upperBound - range.lowerBound + 1
    return Segment(
        uid: uid, number: number, kind: kind, salt: 0, first: range.lowerBound, last: range.upperBound, count: count,
        entryBytes: count * 100, fileBytes: UInt64(count * 100),
        hiding: kind == .flushed ? Segment.Hiding(from: range.lowerBound) : .nothing, termRuns: [], configurations: [],
        lastTime: 0, isReadable: true)
}

extension StorageError {
    static let diskFull = StorageError(FileSystemError(operation: "write", path: "data", errno: ENOSPC))
    static let writeFailed = StorageError(FileSystemError(operation: "write", path: "data", errno: EIO))
    static let invalidData = StorageError(.corrupt, "wrong checksum")

    static func unreadable(_ path: String) -> StorageError {
        StorageError(FileSystemError(operation: "read", path: path, errno: EIO))
    }

    static func corrupt(_ file: SnapshotFile) -> StorageError {
        file.directory.corrupted(file.name, at: 0, kind: .snapshotBlock, "wrong checksum")
    }

    static func corrupt(segment: UInt64, of uid: ServerUID) -> StorageError {
        let corruption = Corruption(
            file: "data/\(SegmentFormat.fileName(segment))", offset: 0, kind: .entryBody, server: uid)
        return StorageError(.corrupt, "wrong checksum", corruptions: [corruption])
    }
}

extension FakeHost.Job {
    /// The result of the job on a healthy disk. A compaction finds nothing to do, and an examination finds no
    /// corruption.
    var usualResult: StorageOutcome.Value {
        switch work {
        case .flush(let order):
            let range = (order.thinned + order.regions).indexes
            return .flushed(range.map { [segment(order.number, $0, of: server, kind: .flushed)] } ?? [])
        case .snapshot(let order): return .snapshot(snapshotFile(order.metadata.index, of: server, kind: order.kind))
        case .promote(let file): return .snapshot(snapshotFile(file.index, of: server))
        case .compact: return .compacted(CompactionOutcome())
        case .examine, .findGaps: return .examined([])
        case .repair(let order, _):
            let old = order.slice.segment.order
            return .repaired(
                segment(order.number, order.slice.range, of: server, kind: .compacted(replaces: old...old)))
        case .fillGaps: return .filled([])
        case .readChunk: return .part(fileChunk)
        case .writeChunk(let order):
            guard case .file(let offset) = order.position, offset < 200 else { return .progress(nil) }
            return .progress(.file(offset: offset + 100))
        case .commit(let name):
            return .committed(snapshotFile(name.index, of: server), snapshotMetadata(name.index), [])
        default: return .done
        }
    }
}
