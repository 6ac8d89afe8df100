import Foundation
import Synchronization
import UnixSignals

/// The period during which tellers may start transfers. Closing the bank cancels no task, so a teller still learns the
/// outcome of a transfer in progress.
final class OpeningHours: Sendable {
    private let isClosed = Atomic(false)

    /// Whether the bank is still open, so that a teller may start another transfer.
    var areNow: Bool { !isClosed.load(ordering: .relaxed) }

    /// Closes the bank immediately.
    func close() { isClosed.store(true, ordering: .relaxed) }

    /// Closes the bank after `duration`, or on SIGINT or SIGTERM. Returns early if another task calls `close()`.
    func close(after duration: Duration) async {
        let deadline = ContinuousClock.now + duration
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                for await _ in await UnixSignalsSequence(trapping: .sigint, .sigterm) { return }
            }
            group.addTask {
                // Poll, because `close()` sends no notification. The sleep throws only if this task is cancelled.
                while self.areNow, ContinuousClock.now < deadline {
                    do { try await Task.sleep(for: .milliseconds(50)) } catch { return }
                }
            }
            await group.next()
            close()
            group.cancelAll()
        }
    }
}
