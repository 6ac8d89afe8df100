import FlotillaStorage
import FlotillaWire
import NIOCore

/// Reads a snapshot from the archive, and verifies every byte.
struct ArchiveReader {
    let database: any Backups
    let snapshot: ArchivedSnapshot

    /// Verifies each chunk of the snapshot and passes it to `body`, in order. Finally verifies the snapshot as a whole.
    ///
    /// - Throws: `ArchiveError` with `corrupted`, and any error from `body`.
    /// - Returns: the snapshot's metadata, and a digest of its state.
    @discardableResult
    func read(
        _ body: (ChunkKind, ByteBuffer, inout SnapshotVerifier) async throws -> Void = { _, _, _ in }
    ) async throws -> (metadata: SnapshotMetadata, state: SnapshotVerifier.State) {
        var check = SnapshotVerifier(
            length: UInt64(max(0, snapshot.fileBytes)), label: snapshot.label, keepsPieces: true)
        var position = 0
        while let chunk = try database.chunk(position, of: snapshot) {
            let bytes = try chunk.bytes("\(snapshot.label): piece \(position)")
            switch chunk.kind {
            case .file: try check.verify(file: bytes)
            case .entries: try check.verify(entries: bytes)
            }
            try await body(chunk.kind, bytes, &check)
            _ = check.drainPieces()
            position += 1
        }
        let metadata = try check.finish()
        guard position == snapshot.chunks, Int64(check.checksum) == snapshot.checksum,
            Int64(check.entryBytes) == snapshot.entryBytes, Int64(check.entryCount) == snapshot.entryCount
        else {
            throw ArchiveError(.corrupted, "\(snapshot.label): its chunks do not match those that were archived")
        }
        guard try snapshot.computedRowChecksum() == snapshot.rowChecksum else {
            throw ArchiveError(.corrupted, "\(snapshot.label): the checksum of its row does not match")
        }
        try compare(metadata)
        return (metadata, check.state)
    }

    /// Checks that the snapshot's row agrees with the metadata in its file.
    private func compare(_ metadata: SnapshotMetadata) throws {
        let source = try ServerID(snapshot.source)
        let own = try ArchivedSnapshot(
            metadata, of: snapshot.cluster, configuration: snapshot.machineConfiguration, source: source)
        guard own.clusterID == snapshot.clusterID, own.machine == snapshot.machine,
            own.machineVersion == snapshot.machineVersion, own.name == snapshot.name, own.time == snapshot.time,
            own.members == snapshot.members, own.configurationIndex == snapshot.configurationIndex
        else {
            throw ArchiveError(.corrupted, "\(snapshot.label): its metadata does not match its database row")
        }
    }
}
