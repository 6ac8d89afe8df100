import Flotilla
import Synchronization

/// The unsent answers of the streams of one connection. Above a limit its watches pause, so that a client that does not
/// read leaves the store's buffer to the others.
final class Backlog: Sendable {
    private struct State {
        var bytes = 0
        var waiting: [Int: Signal] = [:]
        var lastNumber = 0
    }

    private let limit: Int
    private let state = Mutex(State())

    init(limit: Int) { self.limit = limit }

    /// - Parameter bytes: negative for what was sent.
    func add(_ bytes: Int) {
        let woken = state.withLock { state in
            state.bytes += bytes
            return state.bytes > limit ? [:] : exchange(&state.waiting, with: [:])
        }
        for signal in woken.values { signal.raise() }
    }

    var hasRoom: Bool { state.withLock { $0.bytes <= limit } }

    func waitForRoom() async throws {
        while let (number, signal) = join() {
            defer { state.withLock { $0.waiting[number] = nil } }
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
