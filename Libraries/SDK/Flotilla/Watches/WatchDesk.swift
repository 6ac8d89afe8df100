import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// Runs the `WatchHub` of one client for one tree, for as long as there are watches.
final class WatchDesk: Sendable {
    typealias Wake = @Sendable () -> Void

    /// The hubs of a process get equal shares of this for their buffers.
    private static let bufferBytes = 64 << 20
    private static let hubCount = Atomic(0)

    /// One hub and its task. A failure ends it; later watches get a new one.
    final class Shift: Sendable {
        private struct State {
            var hub: WatchHub
            var wakes: [Int: Wake] = [:]
            var isOver = false
            /// Gives up the query that waits for news.
            var interrupt: (@Sendable () -> Void)?
            var failure: (any Error)?
        }

        private let state: Mutex<State>

        fileprivate init(after revision: Int64) { state = Mutex(State(hub: WatchHub(after: revision))) }

        /// - Returns: the number of the watch; `nil` if the shift is over.
        fileprivate func add(_ wake: @escaping Wake, _ add: (inout WatchHub) -> Int) -> Int? {
            defer { interruptIfNeeded() }
            return state.withLock { state in
                guard !state.isOver else { return nil }
                let number = add(&state.hub)
                state.wakes[number] = wake
                return number
            }
        }

        func remove(_ number: Int) {
            state.withLock { state in
                state.hub.remove(number)
                state.wakes[number] = nil
            }
        }

        func setHurries(_ hurries: Bool, for number: Int) {
            state.withLock { $0.hub.setHurries(hurries, for: number) }
            interruptIfNeeded()
        }

        private func interruptIfNeeded() { state.withLock { $0.hub.needsNewRequest ? $0.interrupt.take() : nil }?() }

        /// - Throws: also `CancellationError`, if the hub needs another request.
        private func ask(_ request: Tree.ChangeRequest, _ poller: inout WatchPoller<Tree>) async throws -> Tree.Reply? {
            guard request.waitsForNews else { return try await poller.ask(.changes(request)) }
            let task = Task { [poller] in
                var poller = poller
                return (reply: try await poller.ask(.changes(request)), poller: poller)
            }
            state.withLock { $0.interrupt = { task.cancel() } }
            defer { state.withLock { $0.interrupt = nil } }
            interruptIfNeeded()
            let result = try await task.value
            poller = result.poller
            return result.reply
        }

        func withHub<Value: Sendable>(_ body: (inout WatchHub) -> Value) throws -> Value {
            try state.withLock { state in
                if let failure = state.failure { throw failure }
                return body(&state.hub)
            }
        }

        fileprivate func run(_ poller: WatchPoller<Tree>) async {
            var poller = poller
            hubCount.add(1, ordering: .relaxed)
            defer { hubCount.subtract(1, ordering: .relaxed) }
            var waitsFrom = ContinuousClock.now
            do {
                while let request = nextRequest(mayWait: waitsFrom <= .now) {
                    var reply: Tree.Reply?
                    do { reply = try await ask(request, &poller) } catch is CancellationError {
                        // A query that was given up stays in the node for a while, so that must be rare.
                        waitsFrom = .now + .seconds(1)
                    }
                    guard let reply else { continue }
                    let (result, wakes) = state.withLock { state in
                        state.hub.bufferLimit = bufferBytes / hubCount.load(ordering: .relaxed)
                        let result = state.hub.receive(reply)
                        return (result, result.woken.compactMap { state.wakes[$0] })
                    }
                    for wake in wakes { wake() }
                    poller.note(hasNews: result.hasNews, hasMore: result.hasMore)
                }
            } catch {
                let wakes = state.withLock { state in
                    (state.isOver, state.failure) = (true, error)
                    return Array(state.wakes.values)
                }
                for wake in wakes { wake() }
            }
        }

        private func nextRequest(mayWait: Bool) -> Tree.ChangeRequest? {
            state.withLock { state in
                let request = state.hub.request(mayWait: mayWait)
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
    func join(
        _ origin: WatchOrigin, _ wake: @escaping Wake, _ add: (inout WatchHub) -> Int
    ) -> (shift: Shift, number: Int) {
        current.withLock { current in
            var running = current.identity == origin.tree.identity ? current.shift : nil
            while true {
                let shift = running ?? Shift(after: origin.revision)
                guard let number = shift.add(wake, add) else {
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
