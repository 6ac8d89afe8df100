import CFlotilla
import Synchronization

/// An async interface to a `FileSystem`, for background jobs. Each call submits one operation and suspends until the
/// operation is complete.
///
/// This class does not choose a thread: a job resumes on its own executor. In a node, that executor is a background
/// thread that a `PosixFileSystem` may block. In a simulation, it is a deterministic queue.
package final class AsyncFiles: Sendable {
    private typealias Continuation = CheckedContinuation<Result<FileValue, FileSystemError>, Never>

    private final class Waiting: Sendable {
        private struct State {
            var nextToken: UInt64 = 0
            var continuations: [UInt64: Continuation] = [:]
        }
        private let state = Mutex(State())

        func add(_ continuation: Continuation) -> UInt64 {
            state.withLock { state in
                state.nextToken += 1
                state.continuations[state.nextToken] = continuation
                return state.nextToken
            }
        }

        var progress: UInt64? {
            state.withLock { state in
                state.continuations.isEmpty ? nil : state.nextToken - UInt64(state.continuations.count)
            }
        }

        func complete(_ completion: FileCompletion) {
            let continuation = state.withLock { $0.continuations.removeValue(forKey: completion.token) }
            precondition(continuation != nil, "a completion for an operation that nobody submitted")
            continuation?.resume(returning: completion.result)
        }
    }

    private let waiting = Waiting()
    private let fileSystem: any FileSystem
    private let pause: @Sendable (_ nanoseconds: UInt64) async -> Void

    /// Wraps the file system that `make` creates. `make` receives the completion handler that the file system must
    /// call.
    ///
    /// - Parameter pause: suspends the calling task for the given time, to throttle low-priority jobs. The default
    ///   returns immediately.
    package init(
        pause: @escaping @Sendable (_ nanoseconds: UInt64) async -> Void = { _ in },
        _ make: (@escaping FileCompletionHandler) -> any FileSystem
    ) {
        let waiting = self.waiting
        fileSystem = make { waiting.complete($0) }
        self.pause = pause
    }

    /// Creates an instance that uses the operating system's file system.
    package convenience init() { self.init(zeroFillPace: ZeroFillPace()) }

    /// Creates an instance that uses the files of the operating system, and fills files with zeros at a variable pace.
    package convenience init(zeroFillPace: ZeroFillPace) {
        // Ignore the cancellation error from `sleep`, because a shortened pause is harmless.
        self.init(
            pause: { try? await Task.sleep(nanoseconds: $0) },
            { PosixFileSystem(zeroFillPace: zeroFillPace, handler: $0) })
    }

    /// The number of completed operations; `nil` while no operation is running. If the number stays the same for a long
    /// time, the disk has stalled.
    package var progress: UInt64? { waiting.progress }

    /// Pauses a low-priority job for as long as the job has worked since `began`, up to `longestRest`, to leave CPU
    /// time and disk bandwidth for other work. Then resets `began` to the current time.
    func throttle(since began: inout UInt64) async {
        await pause(min(flotilla_monotonic_nanoseconds() &- began, Self.longestRest))
        began = flotilla_monotonic_nanoseconds()
    }

    /// The maximum pause of a throttled job, in nanoseconds. Without a limit, a job that had waited for a stalled disk
    /// would pause for just as long again.
    private static let longestRest: UInt64 = 20_000_000

    /// Removes the first `count` bytes of a file from the page cache, if the file system supports that.
    func evict(_ file: OpenFile, count: Int) { (fileSystem as? any CachingFileSystem)?.evict(file, count: count) }

    /// Runs one operation.
    @discardableResult
    package func perform(_ operation: FileOperation) async throws(FileSystemError) -> FileValue {
        let result = await withCheckedContinuation { (continuation: Continuation) in
            fileSystem.submit(operation, token: waiting.add(continuation))
        }
        return try result.get()
    }

    /// Opens a file.
    package func open(_ path: String, _ options: OpenOptions = []) async throws(FileSystemError) -> OpenFile {
        guard case .file(let file) = try await perform(.open(path: path, options)) else {
            preconditionFailure("an open that gives no file")
        }
        return file
    }

    /// Reads up to `count` bytes into the start of `memory`. Returns fewer only at the end of the file.
    package func read(
        _ file: OpenFile, at offset: UInt64, count: Int, into memory: AlignedMemory
    ) async throws(FileSystemError) -> Int {
        guard case .count(let got) = try await perform(.read(file, at: offset, count: count, into: memory)) else {
            preconditionFailure("a read that gives no count")
        }
        return got
    }

    /// The maximum size of one write by a background job, so that write-ahead log writes are not delayed for long.
    static let burstBytes = 128 << 10

    /// Writes a range from the page cache to the disk and waits for the write, so that the file's final sync has little
    /// left to write. After an error, no data in the file can be trusted.
    func writeOut(_ file: OpenFile, at offset: UInt64, count: Int) async throws(FileSystemError) {
        // Skip small ranges, which are not worth a system call. The final sync writes them.
        guard count >= Self.burstBytes / 2 else { return }
        try await perform(.writeOut(file, at: offset, count: count))
    }

    /// Returns the names of the entries in a directory, in ascending order.
    package func list(_ path: String) async throws(FileSystemError) -> [String] {
        guard case .names(let names) = try await perform(.list(path: path)) else {
            preconditionFailure("a listing that gives no names")
        }
        return names
    }

    /// The length of a file; `nil` if it does not exist.
    package func size(_ path: String) async throws(FileSystemError) -> UInt64? {
        do {
            guard case .size(let size) = try await perform(.size(path: path)) else {
                preconditionFailure("a look-up that gives no size")
            }
            return size
        } catch {
            if error.isNotFound { return nil }
            throw error
        }
    }

    /// Opens a file, calls `body`, and closes the file even if `body` throws.
    @discardableResult
    package func with<Value>(
        _ path: String, _ options: OpenOptions = [],
        _ body: (OpenFile) async throws(FileSystemError) -> Value
    ) async throws(FileSystemError) -> Value {
        let file = try await open(path, options)
        let value: Value
        do {
            value = try await body(file)
        } catch {
            // Ignore an error from closing the file, so that the original error is thrown.
            _ = try? await perform(.close(file))
            throw error
        }
        try await perform(.close(file))
        return value
    }
}
