import FlotillaStorage

/// A file that a process has open.
struct DiskHandle {
    let file: DiskFile
    let path: String
    let options: OpenOptions
    /// The number of the `DiskMount` through which the file was opened.
    let mount: Int
}

/// A file operation that has been submitted to a simulated disk and has not completed yet.
struct DiskJob {
    let operation: FileOperation
    let token: UInt64
    /// The number of the `DiskMount` through which the operation was submitted.
    let mount: Int
    let handler: FileCompletionHandler
    /// The time at which the operation was submitted.
    let submitted: UInt64
    /// The open file that the operation uses, or `nil` if the operation has no file that was opened through the same
    /// mount.
    let handle: DiskHandle?
    /// For an fsync, the sectors that were dirty when it was submitted.
    var dirty = SectorSet()
    /// The sequence number of the last change to a directory entry when the operation was submitted. A directory fsync
    /// makes only the changes up to this number durable.
    var lastChange = 0

    /// Whether the operation is a synchronous write, which completes only when the data is durable.
    var isDurableWrite: Bool {
        if case .write = operation { handle?.options.contains(.dataSync) ?? false } else { false }
    }

    /// Whether the operation is an fsync of a file or directory, or a synchronous write.
    var isSync: Bool {
        switch operation {
        case .syncData, .syncAll, .syncDirectory: true
        default: isDurableWrite
        }
    }

    /// The path to include in error messages.
    var path: String {
        switch operation {
        case .open(let path, _), .syncDirectory(let path), .rename(let path, _), .remove(let path), .list(let path),
            .makeDirectory(let path), .removeDirectory(let path), .size(let path), .room(let path):
            path
        case .close, .read, .write, .zeroFill, .writeOut, .syncData, .syncAll, .lock:
            handle?.path ?? "a file that is not open"
        }
    }

    /// Wraps the operation's result in the `FileCompletion` that is delivered to the process.
    func completion(_ result: Result<FileValue, DiskError>, at time: UInt64) -> FileCompletion {
        FileCompletion(
            token: token,
            result: result.mapError {
                FileSystemError(operation: operation.name, path: path, errno: $0.errno)
            }, nanoseconds: time - submitted)
    }
}

/// An `errno` value as an error.
struct DiskError: Error {
    let errno: Int32

    init(_ errno: Int32) { self.errno = errno }
}
