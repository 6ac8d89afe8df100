import FlotillaClient
import FlotillaStorage
import FlotillaWire
import Foundation
import Logging
import NIOCore

/// Downloads one snapshot from a member in parts, verifies it, and writes it compressed to a temporary file. Only a few
/// parts are in memory at a time, regardless of the snapshot's size.
struct SnapshotPull {
    /// How long to retry the download of one part before giving up on the member.
    private static let timeout = Duration.seconds(30)

    let client: FlotillaClient
    let server: ServerPlace
    let cluster: ClusterName
    let level: Int
    let spoolDirectory: String

    /// Downloads the member's newest snapshot.
    ///
    /// - Parameter goal: an entry that the snapshot must include.
    /// - Throws: `FlotillaError` if a request fails or the member has no such snapshot, and `ArchiveError` with
    ///   `corrupted` if the data is invalid.
    func run(including goal: AppliedEntry) async throws -> (ArchivedSnapshot, ChunkSpool) {
        let began = ContinuousClock.now
        let first = try await part(nil, at: .file(offset: 0))
        guard case .file(let bytes, let length) = first.content else {
            throw FlotillaError(.notUpToDate, "it has no snapshot")
        }
        guard AppliedEntry(index: first.name.index, term: first.name.term).includes(goal) else {
            throw FlotillaError(.notUpToDate, "its newest snapshot ends with entry \(first.name.index)")
        }
        let label = "snapshot \(first.name) of \(server.id)"
        var check = SnapshotVerifier(length: length, label: label)
        let spool = try ChunkSpool(directory: spoolDirectory)
        try await readFile(first.name, bytes, length, &check, spool)
        try await readEntries(first.name, &check, spool)
        let metadata = try check.finish()
        guard metadata.index == first.name.index, metadata.term == first.name.term else {
            throw ArchiveError(
                .badSource, "\(label): it says of itself that it is \(metadata.index) of term \(metadata.term)")
        }
        return (try row(metadata, first.machineConfiguration, length, check, spool, began), spool)
    }

    /// Returns the database row for a snapshot whose file has `length` bytes.
    func row(
        _ metadata: SnapshotMetadata, _ configuration: ByteBuffer, _ length: UInt64, _ check: SnapshotVerifier,
        _ spool: ChunkSpool, _ began: ContinuousClock.Instant
    ) throws -> ArchivedSnapshot {
        var snapshot = try ArchivedSnapshot(
            metadata, of: cluster.description, configuration: Data(configuration.readableBytesView),
            source: server.id)
        snapshot.fileBytes = Int64(length)
        snapshot.entryBytes = Int64(check.entryBytes)
        snapshot.entryCount = Int64(check.entryCount)
        snapshot.chunks = Int64(spool.count)
        snapshot.storedBytes = spool.byteCount
        snapshot.checksum = Int64(check.checksum)
        snapshot.archivedAt = Date.now.milliseconds
        snapshot.seconds = (ContinuousClock.now - began) / .seconds(1)
        snapshot.rowChecksum = try snapshot.computedRowChecksum()
        return snapshot
    }

    private func readFile(
        _ name: SnapshotName, _ first: ByteBuffer, _ length: UInt64, _ check: inout SnapshotVerifier,
        _ spool: ChunkSpool
    ) async throws {
        var cutter = PieceCutter(.file)
        var (bytes, offset) = (first, UInt64(0))
        while true {
            offset += UInt64(bytes.readableBytes)
            let current = bytes
            guard offset < length else {
                try check.verify(file: current)
                for piece in cutter.add(current) { try spool.append(Chunk(.file, piece, level: level)) }
                break
            }
            // Fetch the next part while this one is processed.
            let place = SnapshotPosition.file(offset: offset)
            async let next = part(name, at: place)
            try check.verify(file: current)
            for piece in cutter.add(current) { try spool.append(Chunk(.file, piece, level: level)) }
            guard case .file(let more, length) = try await next.content, more.readableBytes > 0 else {
                throw FlotillaError(.unreachable, "\(server.id) does not give snapshot \(name) any more")
            }
            bytes = more
        }
        if let rest = cutter.rest() { try spool.append(Chunk(.file, rest, level: level)) }
    }

    private func readEntries(_ name: SnapshotName, _ check: inout SnapshotVerifier, _ spool: ChunkSpool) async throws {
        var cutter = PieceCutter(.entries)
        guard check.isFileWhole, check.wantsEntries else { return }
        var current = try await entries(name, after: .zero)
        while true {
            let last = try Self.lastEntry(of: current.bytes)
            guard current.more else {
                try check.verify(entries: current.bytes)
                for piece in cutter.add(current.bytes) { try spool.append(Chunk(.entries, piece, level: level)) }
                break
            }
            async let next = entries(name, after: last)
            try check.verify(entries: current.bytes)
            for piece in cutter.add(current.bytes) { try spool.append(Chunk(.entries, piece, level: level)) }
            current = try await next
        }
        if let rest = cutter.rest() { try spool.append(Chunk(.entries, rest, level: level)) }
    }

    private func entries(_ name: SnapshotName, after index: LogIndex) async throws -> (bytes: ByteBuffer, more: Bool) {
        guard case .entries(let bytes, let more) = try await part(name, at: .entries(after: index)).content,
            bytes.readableBytes > 0 || !more
        else {
            throw FlotillaError(.unreachable, "\(server.id) does not give the entries of snapshot \(name) any more")
        }
        return (bytes, more)
    }

    /// Returns the index of the last encoded entry in `bytes`, or zero if `bytes` is empty.
    private static func lastEntry(of bytes: ByteBuffer) throws -> LogIndex {
        var rest = bytes
        var last = LogIndex.zero
        while let (header, _) = try EntryReading.next(&rest, "entries of a snapshot") { last = header.index }
        return last
    }

    /// Reads one part of the snapshot. Retries after temporary errors, for example while the client reconnects or the
    /// node restarts.
    private func part(_ name: SnapshotName?, at position: SnapshotPosition) async throws -> SnapshotRead {
        let giveUp = ContinuousClock.now + Self.timeout
        while true {
            do {
                return try await client.readSnapshot(name, at: position, of: server, timeout: .seconds(10))
            } catch let error as FlotillaError where error.isOutage && ContinuousClock.now < giveUp {
                // Pause before retrying, because no event signals that the member is available again.
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }
}
