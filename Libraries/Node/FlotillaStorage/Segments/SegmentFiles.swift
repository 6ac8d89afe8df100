import FlotillaWire

/// Builds the paths of one member's segment files, and opens and deletes those files.
package struct SegmentFiles: Sendable {
    /// The path of the member's directory. The directory must exist before a segment is written.
    package let directory: String
    package let uid: ServerUID
    let files: AsyncFiles

    /// Creates an accessor for a member's segment files in `directory`.
    package init(directory: String, uid: ServerUID, files: AsyncFiles) {
        self.directory = directory
        self.uid = uid
        self.files = files
    }

    /// The path of the segment with a number.
    package func path(_ number: UInt64) -> String { "\(directory)/\(SegmentFormat.fileName(number))" }

    func temporaryPath(_ number: UInt64) -> String { path(number) + ".tmp" }

    /// Deletes segment files durably. The segments must no longer be in the member's `SegmentSet`, and their removal
    /// must not make hidden entries of older segments visible again. Both conditions hold for segments that the set has
    /// returned as disposable or replaced.
    package func remove(_ numbers: [UInt64]) async throws(StorageError) {
        guard !numbers.isEmpty else { return }
        do throws(FileSystemError) {
            for number in numbers { try await files.removeIfThere(path(number)) }
            try await files.perform(.syncDirectory(path: directory))
        } catch { throw StorageError(error) }
    }

    /// Deletes the segments of a failed job, under their temporary or final names.
    ///
    /// The segments are deleted durably one at a time, newest first, because recovery assumes that all entries before
    /// an existing segment were flushed too. If a segment can't be deleted, the earlier segments are kept. They are
    /// harmless, because the write-ahead log still contains their entries.
    func discard(_ numbers: [UInt64]) async {
        for number in numbers.reversed() {
            do throws(FileSystemError) {
                try await files.removeIfThere(temporaryPath(number))
                try await files.removeIfThere(path(number))
                try await files.perform(.syncDirectory(path: directory))
            } catch { return }
        }
    }

    /// Opens a segment and reads its header and index.
    ///
    /// - Returns: the open file, which the caller must close, and a reader that holds the header and index; `nil` if
    ///   the file does not exist.
    func open(_ number: UInt64) async throws(StorageError) -> (file: OpenFile, reader: SegmentFileReader)? {
        let path = path(number)
        let found: (OpenFile, UInt64)
        do throws(FileSystemError) {
            guard let size = try await files.size(path) else { return nil }
            found = (try await files.open(path), size)
        } catch {
            // The file may have been deleted between the size lookup and the open.
            if error.isNotFound { return nil }
            throw StorageError(error)
        }
        var reader = SegmentFileReader(found.0, path: path, size: found.1, uid: uid, number: number, files: files)
        do throws(StorageError) { try await reader.read() } catch {
            // Ignore an error from closing the file, so that the original error is thrown.
            _ = try? await files.perform(.close(found.0))
            throw error
        }
        return (found.0, reader)
    }
}
