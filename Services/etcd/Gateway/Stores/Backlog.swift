import Flotilla
import Synchronization

/// Counts the unsent response bytes of one connection's streams. Above a limit, the connection's watches pause, so that
/// a client that does not read cannot use up the store's memory allowance in the gateway (`buffer-max-bytes`).
final class Backlog: Sendable {
    /// A channel pipeline event that tells the connection's handlers that a watch has paused.
    struct PauseEvent {}

    private struct State {
        var bytes = 0
        var waiting: [Int: Signal] = [:]
        var lastNumber = 0
    }

    private let limit: Int
    private let onPause: @Sendable () -> Void
    private let state = Mutex(State())

    init(limit: Int, onPause: @escaping @Sendable () -> Void) { (self.limit, self.onPause) = (limit, onPause) }

    /// Adjusts the number of unsent bytes, and resumes the paused watches if the total is within the limit.
    ///
    /// - Parameter bytes: Positive for newly queued bytes, and negative for bytes that were sent.
    func add(_ bytes: Int) {
        let woken = state.withLock { state in
            state.bytes += bytes
            return state.bytes > limit ? [:] : exchange(&state.waiting, with: [:])
        }
        for signal in woken.values { signal.raise() }
    }

    var hasCapacity: Bool { state.withLock { $0.bytes <= limit } }
    var hasPausedWatches: Bool { state.withLock { !$0.waiting.isEmpty } }

    func waitForCapacity() async throws {
        while let (number, signal) = join() {
            defer { state.withLock { $0.waiting[number] = nil } }
            onPause()
            guard await signal.wait() else { throw CancellationError() }
        }
    }

    /// Registers a waiter, and returns its number and signal.
    ///
    /// - Returns: `nil` if the backlog is within its limit, so that there is no need to wait.
    private func join() -> (Int, Signal)? {
        state.withLock { state in
            guard state.bytes > limit else { return nil }
            let signal = Signal()
            state.lastNumber += 1
            state.waiting[state.lastNumber] = signal
            return (state.lastNumber, signal)
        }
    }
}
