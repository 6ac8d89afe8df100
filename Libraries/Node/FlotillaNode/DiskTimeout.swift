import FlotillaKernel
import FlotillaStorage

/// Waits for work that blocks in file operations while a node stops, but not for ever if the disk hangs.
struct DiskTimeout: Sendable {
    private static let checkInterval = Duration.milliseconds(100)

    /// How long the disk may complete nothing before it counts as hung.
    let limit: Duration

    /// Runs the work on a thread of its own, and waits until it has ended.
    ///
    /// - Parameters:
    ///   - place: what is on the disk, to begin the error with.
    ///   - progress: a number that changes with each completed operation; `nil` while nothing waits for the disk.
    /// - Throws: `hung` if the disk hangs. The thread is left behind then.
    func run(
        on place: String, _ work: @escaping @Sendable () -> Void, progress: @escaping @Sendable () -> UInt64?
    ) async throws(StorageError) {
        var thread: DedicatedThread?
        let hasEnded = await withCheckedContinuation { (continuation: CheckedContinuation<Bool, Never>) in
            // The work and the watch race for it.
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
        // The thread has nothing left to do, so this does not block.
        thread?.join()
    }

    /// Watches the progress until the disk hangs or the task is cancelled.
    private func isHung(_ progress: @Sendable () -> UInt64?) async -> Bool {
        var last = progress()
        // The sum of the intervals and not a time, since the process may be suspended in between.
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
