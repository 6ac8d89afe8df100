/// A background job that deletes write-ahead log files that are no longer needed and will not be reused.
///
/// The job deletes the oldest file first, and syncs the directory after each deletion. A crash therefore never leaves a
/// gap in the sequence of files.
package struct WALFileRemover: Sendable {
    private let directory: String

    /// Creates a remover for the write-ahead log in `directory`.
    package init(directory: String) { self.directory = directory }

    /// Deletes the files with these sequence numbers, which must be in ascending order. Files that don't exist are
    /// ignored.
    package func remove(_ sequences: [UInt64], files: AsyncFiles) async throws(FileSystemError) {
        for sequence in sequences {
            try await files.removeIfThere("\(directory)/\(WALFormat.fileName(sequence))")
            try await files.perform(.syncDirectory(path: directory))
        }
    }
}
