import Flotilla
import Synchronization

/// The unsent answers of the streams of one connection. Above a limit its watches pause, so that a client that does not
/// read leaves the store's buffer to the others.
final class Backlog: Sendable {
    /// Tells the handlers of a connection that a watch has paused.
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

    /// - Parameter bytes: negative for what was sent.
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

    /// - Returns: `nil` if there is room.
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
