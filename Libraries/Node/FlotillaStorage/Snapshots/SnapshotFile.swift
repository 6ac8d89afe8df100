import FlotillaWire

/// The directory of one member's snapshots, and the member and cluster that the snapshots belong to.
package struct SnapshotDirectory: Sendable, Hashable {
    /// The directory's path. The directory must exist durably before a snapshot is written.
    package let path: String
    /// The member that owns the snapshots, which corruption reports name.
    package let server: ServerUID
    /// The cluster that all snapshots in the directory must belong to; `none` if it is not known yet.
    package let cluster: ClusterID

    package init(path: String, server: ServerUID, cluster: ClusterID) {
        self.path = path
        self.server = server
        self.cluster = cluster
    }

    func path(of name: String) -> String { "\(path)/\(name)" }

    /// The error for corruption in one of the directory's files.
    func corrupted(
        _ name: String, at offset: UInt64, length: UInt64 = 0, kind: Corruption.Kind, _ reason: String
    ) -> StorageError {
        let path = path(of: name)
        return StorageError(
            .corrupt, "\(path) is corrupted at offset \(offset): \(reason)",
            corruptions: [Corruption(file: path, offset: offset, length: length, kind: kind, server: server)])
    }
}

/// The purpose of a snapshot file.
package enum SnapshotKind: String, Sendable, CaseIterable, CustomStringConvertible {
    /// A snapshot, which allows the Raft log to be deleted up to the snapshot's last entry.
    case snapshot
    /// A checkpoint of the state machine. A checkpoint has the same contents as a snapshot, but allows no log entries
    /// to be deleted until it is promoted to a snapshot.
    case checkpoint

    /// The prefix of the file name: `snapshot` or `checkpoint`.
    package var description: String { rawValue }
}

/// A complete snapshot or checkpoint under its final name.
package struct SnapshotFile: Sendable, Hashable {
    /// The member's directory.
    package let directory: SnapshotDirectory
    /// The purpose of the file.
    package let kind: SnapshotKind
    /// The last entry that the state includes.
    package let index: LogIndex
    /// The term of the entry at `index`.
    package let term: Term
    /// The length of the file in bytes.
    package let bytes: UInt64
    /// The number of log entries up to `index` that the state machine still needs.
    package let liveCount: Int

    package init(
        directory: SnapshotDirectory, kind: SnapshotKind, index: LogIndex, term: Term, bytes: UInt64, liveCount: Int
    ) {
        self.directory = directory
        self.kind = kind
        self.index = index
        self.term = term
        self.bytes = bytes
        self.liveCount = liveCount
    }

    func moved(to owner: SnapshotDirectory) -> SnapshotFile {
        SnapshotFile(directory: owner, kind: kind, index: index, term: term, bytes: bytes, liveCount: liveCount)
    }

    /// The name of the file: the kind, then index and term as sixteen lower-case hexadecimal digits each.
    package var name: String { Self.name(kind, index, term) }
    /// The path of the file.
    package var path: String { directory.path(of: name) }

    /// Renames a checkpoint durably to a snapshot.
    ///
    /// - Returns: the snapshot, which replaces the checkpoint.
    package func durablyPromote(_ files: AsyncFiles) async throws(StorageError) -> SnapshotFile {
        precondition(kind == .checkpoint, "only a checkpoint can become a snapshot")
        let promoted = SnapshotFile(
            directory: directory, kind: .snapshot, index: index, term: term, bytes: bytes, liveCount: liveCount)
        try await asStorageError { () async throws(FileSystemError) in
            do throws(FileSystemError) { try await files.perform(.rename(from: path, to: promoted.path)) } catch {
                // Accept a missing checkpoint if the snapshot exists. An earlier attempt may have renamed the file and
                // then failed for lack of disk space.
                guard error.isNotFound, try await files.size(promoted.path) != nil else { throw error }
            }
            try await files.perform(.syncDirectory(path: directory.path))
        }
        return promoted
    }

    static func name(_ kind: SnapshotKind, _ index: LogIndex, _ term: Term) -> String {
        "\(kind)-\(SnapshotFormat.digits(index.rawValue))-\(SnapshotFormat.digits(term.rawValue)).snap"
    }

    /// Returns the kind, index and term in a file name, or `nil` if the name is not the name of a snapshot or
    /// checkpoint.
    static func parts(of name: String) -> (kind: SnapshotKind, index: LogIndex, term: Term)? {
        let fields = name.split(separator: "-", omittingEmptySubsequences: false)
        guard fields.count == 3, let kind = SnapshotKind(rawValue: String(fields[0])), fields[2].hasSuffix(".snap"),
            let index = UInt64(fields[1], radix: 16), let term = UInt64(fields[2].dropLast(5), radix: 16),
            Self.name(kind, LogIndex(index), Term(term)) == name
        else { return nil }
        return (kind, LogIndex(index), Term(term))
    }
}
