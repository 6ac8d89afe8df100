import FlotillaKernel
import FlotillaStorage

/// Waits for blocking file operations during a node's shutdown, but stops waiting if the disk hangs.
struct DiskTimeout: Sendable {
    private static let checkInterval = Duration.milliseconds(100)

    /// How long the disk may go without completing an operation before it is considered hung.
    let limit: Duration

    /// Runs `work` on a dedicated thread, and waits until it has finished.
    ///
    /// - Parameters:
    ///   - place: A description of the affected directory, with which the error message begins.
    ///   - progress: Returns a number that changes with each completed operation, or `nil` while no operation is
    ///     waiting for the disk.
    /// - Throws: `hung` if the disk hangs. The blocked thread is then abandoned.
    func run(
        on place: String, _ work: @escaping @Sendable () -> Void, progress: @escaping @Sendable () -> UInt64?
    ) async throws(StorageError) {
        var thread: DedicatedThread?
        let hasEnded = await withCheckedContinuation { (continuation: CheckedContinuation<Bool, Never>) in
            // The worker thread and the timeout task race to resume the continuation. The box ensures that it is
            // resumed only once.
            let waiting = OneTimeBox(continuation)
            let watch = Task { if await isHung(progress) { waiting.remove()?.resume(returning: false) } }
            thread = DedicatedThread(name: "flotilla-stop") {
                work()
                watch.cancel()
                waiting.remove()?.resume(returning: true)
            }
        }
        guard hasEnded else {
            throw StorageError(
                .hung, "\(place): disk hung: no operation completed for \(limit.inSeconds) while the node stopped")
        }
        // `work` has returned and its thread is about to exit, so joining the thread does not block for long.
        thread?.join()
    }

    /// Polls `progress`. Returns `true` once the disk has completed no operation for `limit`, or `false` if the task is
    /// cancelled.
    private func isHung(_ progress: @Sendable () -> UInt64?) async -> Bool {
        var last = progress()
        // Add up the polling intervals instead of reading a clock, so that time in which the process was suspended does
        // not count as a hang.
        var idle = Duration.zero
        while idle < limit {
            do { try await Task.sleep(for: Self.checkInterval) } catch { return false }
            let now = progress()
            idle = now == nil || now != last ? .zero : idle + Self.checkInterval
            last = now
        }
        return true
    }
}
