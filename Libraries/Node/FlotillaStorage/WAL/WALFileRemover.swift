/// Deletes released files of the write-ahead log that are not reused, as a background job.
///
/// It deletes the oldest file first, and syncs the directory before the next one. So a crash never leaves a log with a
/// missing file in the middle.
public struct WALFileRemover: Sendable {
    private let directory: String

    /// A remover for a log's directory.
    public init(directory: String) { self.directory = directory }

    /// Deletes the files with these sequence numbers, which must be in ascending order. Files that are already gone are
    /// ignored.
    public func remove(_ sequences: [UInt64], files: AsyncFiles) async throws(FileSystemError) {
        for sequence in sequences {
            try await files.removeIfThere("\(directory)/\(WALFormat.fileName(sequence))")
            try await files.perform(.syncDirectory(path: directory))
        }
    }
}
