import FlotillaWire
import NIOCore

extension DiscardedFiles {
    /// Durably copies a snapshot whose `fields` the node is about to discard, in the layout of a deleted member's data.
    ///
    /// The copy is in `discarded/fields`, where nothing expires, because the loss may be noticed much later. It replaces
    /// an earlier copy for the same member and the same fields, so that only a change of the code adds a copy.
    ///
    /// - Returns: The directory of the copy, and the snapshot's state machine version.
    func keep(
        _ file: SnapshotFile, of order: DiscardOrder, fields: [String]
    ) async throws(StorageError) -> (path: String, version: MachineVersion) {
        let names = Array(fields.joined(separator: "/").utf8).withUnsafeBytes { Checksum.crc32c($0) }
        let place =
            "\(path)/fields/\(ServerUID(high: order.creation.uid.high, low: order.creation.uid.low ^ UInt64(names)))"
        try await asStorageError { () async throws(FileSystemError) in try await files.durablyMakeDirectory(place) }
        let directory = SnapshotDirectory(path: place, server: order.creation.uid, cluster: order.creation.clusterID)
        let (copy, version) = try await SnapshotReader.with(file, files: files) { (reader) async throws(StorageError) in
            (try await self.copy(&reader, to: directory), reader.metadata.machineVersion)
        }
        try await asStorageError { () async throws(FileSystemError) in
            try await files.durablyReplace(DiscardedServer.entriesName, in: place, with: ByteBuffer())
            try await files.durablyReplace(DiscardHead.name, in: place, with: DiscardHead(order).encoded)
            for name in try await files.list(place)
            where ![copy.name, DiscardedServer.entriesName, DiscardHead.name].contains(name) {
                try await files.removeIfThere("\(place)/\(name)")
            }
        }
        return (place, version)
    }

    private func copy(
        _ reader: inout SnapshotReader, to directory: SnapshotDirectory
    ) async throws(StorageError) -> SnapshotFile {
        let live = try await reader.liveIndexes()
        var sessions: [ByteBuffer] = []
        func nextState() async throws(StorageError) -> ByteBuffer? {
            while let piece = try await reader.nextPiece() {
                if case .session(let bytes) = piece { sessions.append(bytes) }
                if case .state(let bytes) = piece { return bytes }
            }
            return nil
        }
        var next = try await nextState()
        let metadata = reader.metadata
        do {
            return try await SnapshotWriter(directory: directory, files: files).write(
                metadata, kind: .snapshot, live: live, sessions: sessions, salt: metadata.time
            ) {
                guard let piece = next else { return nil }
                next = try await nextState()
                return piece
            }
        } catch { throw error as? StorageError ?? StorageError(.machine, "the snapshot cannot be copied: \(error)") }
    }
}
