import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// Runs the `WatchHub` of one client for one tree, for as long as there are watches.
final class WatchDesk: Sendable {
    /// One hub and its task. A failure ends it; later watches get a new one.
    final class Shift: Sendable {
        private struct State {
            var hub: WatchHub
            var signals: [Int: Signal] = [:]
            var isOver = false
            var failure: (any Error)?
        }

        private let state: Mutex<State>

        fileprivate init(after revision: Int64) { state = Mutex(State(hub: WatchHub(after: revision))) }

        /// - Returns: the number of the watch; `nil` if the shift is over.
        fileprivate func add(_ signal: Signal, _ add: (inout WatchHub) -> Int) -> Int? {
            state.withLock { state in
                guard !state.isOver else { return nil }
                let number = add(&state.hub)
                state.signals[number] = signal
                return number
            }
        }

        func remove(_ number: Int) {
            state.withLock { state in
                state.hub.remove(number)
                state.signals[number] = nil
            }
        }

        func next(for number: Int) throws -> WatchHub.Next {
            try state.withLock { state in
                if let failure = state.failure { throw failure }
                return state.hub.next(for: number)
            }
        }

        func move(_ number: Int, to position: Tree.Position) { state.withLock { $0.hub.move(number, to: position) } }

        fileprivate func run(_ poller: WatchPoller<Tree>) async {
            var poller = poller
            do {
                while let request = nextRequest() {
                    guard let reply = try await poller.ask(.changes(request)) else { continue }
                    let (result, signals) = state.withLock { state in
                        let result = state.hub.receive(reply)
                        return (result, result.woken.compactMap { state.signals[$0] })
                    }
                    for signal in signals { signal.raise() }
                    poller.note(hasNews: result.hasNews, hasMore: result.hasMore)
                }
            } catch {
                let signals = state.withLock { state in
                    (state.isOver, state.failure) = (true, error)
                    return Array(state.signals.values)
                }
                for signal in signals { signal.raise() }
            }
        }

        private func nextRequest() -> Tree.ChangeRequest? {
            state.withLock { state in
                let request = state.hub.request()
                state.isOver = request == nil
                return request
            }
        }
    }

    private struct Current {
        weak var shift: Shift?
        var identity: ClusterID?
    }

    private let current = Mutex(Current())

    /// Adds a watch to the running hub, or starts one.
    func join(_ origin: WatchOrigin, _ signal: Signal, _ add: (inout WatchHub) -> Int) -> (shift: Shift, number: Int) {
        current.withLock { current in
            var running = current.identity == origin.tree.identity ? current.shift : nil
            while true {
                let shift = running ?? Shift(after: origin.revision)
                guard let number = shift.add(signal, add) else {
                    running = nil
                    continue
                }
                if running == nil {
                    current = Current(shift: shift, identity: origin.tree.identity)
                    // Detached, because it serves the watches of all tasks. It ends with the last of them.
                    Task.detached { await shift.run(WatchPoller(of: origin.tree)) }
                }
                return (shift, number)
            }
        }
    }
}
