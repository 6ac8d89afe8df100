import Synchronization

/// The asynchronous interface through which the storage layer accesses files.
///
/// The caller submits an operation with a token, and receives a completion with the same token. `PosixFileSystem`
/// completes each operation before `submit` returns. A simulated file system may complete an operation at any later
/// time, and can simulate a crash between any two operations.
package protocol FileSystem: AnyObject, Sendable {
    /// Starts an operation. The file system passes the operation's completion exactly once to the handler with which
    /// the file system was created, possibly before this call returns.
    func submit(_ operation: FileOperation, token: UInt64)
}

/// A file system whose page cache can be told that data will not be read again.
package protocol CachingFileSystem: FileSystem {
    /// Advises the file system to remove the first `count` bytes of a file from the page cache. The advice does not
    /// change the contents of the file, and may be ignored.
    func evict(_ file: OpenFile, count: Int)
}

/// A callback that receives the results of file operations. It may be called on any thread.
package typealias FileCompletionHandler = @Sendable (FileCompletion) -> Void

/// An open file.
package struct OpenFile: Hashable, Sendable {
    /// The file descriptor that the file system has assigned to the file.
    package let rawValue: Int32
    /// Wraps a file descriptor.
    package init(_ rawValue: Int32) { self.rawValue = rawValue }
}

/// The return value of a successful operation.
package enum FileValue: Equatable, Sendable {
    /// No value.
    case done
    /// The opened file.
    case file(OpenFile)
    /// The number of bytes read. Fewer than requested only at the end of the file.
    case count(Int)
    /// The length of a file in bytes.
    case size(UInt64)
    /// The free and the total space of a disk in bytes. If the file system has a smaller fraction of free inodes than
    /// of free blocks, the free space is reduced to the fraction of free inodes.
    case room(free: UInt64, of: UInt64)
    /// The names in a directory in ascending order, without `.` and `..`.
    case names([String])
}

/// The result of an operation.
package struct FileCompletion: Sendable {
    /// The token of the operation.
    package let token: UInt64
    /// The return value, or why the operation failed.
    package let result: Result<FileValue, FileSystemError>
    /// How long the operation took by the file system's clock, in nanoseconds.
    package let nanoseconds: UInt64

    package init(token: UInt64, result: Result<FileValue, FileSystemError>, nanoseconds: UInt64 = 0) {
        self.token = token
        self.result = result
        self.nanoseconds = nanoseconds
    }
}

/// Buffers completions until the queue's owner calls `take`. This prevents a file system that completes operations
/// inside `submit` from calling back into the submitting code.
package final class CompletionQueue: Sendable {
    private let waiting = Mutex<[FileCompletion]>([])

    /// An empty queue.
    package init() {}

    /// Adds a completion. May be called on any thread.
    package func add(_ completion: FileCompletion) { waiting.withLock { $0.append(completion) } }

    /// Removes and returns all completions, oldest first.
    package func take() -> [FileCompletion] {
        waiting.withLock { waiting in
            guard !waiting.isEmpty else { return [] }
            defer { waiting.removeAll(keepingCapacity: true) }
            return waiting
        }
    }
}
