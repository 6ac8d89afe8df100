import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// Fetches the changes of one tree for all watches of a client, for as long as there are any. A failure ends it; later watches get a new one.
final class ChangeFeed: Sendable {
    typealias Wake = @Sendable () -> Void

    /// The feeds of a process get equal shares of this for their buffers.
    private static let bufferBytes = 64 << 20
    private static let runningCount = Atomic(0)

    private struct State {
        var dispatcher: ChangeDispatcher
        var wakes: [Int: Wake] = [:]
        var isOver = false
        /// Gives up the query that waits for news.
        var interrupt: (@Sendable () -> Void)?
        var failure: (any Error)?
        /// When the leader has last shown its revision, and the time before. A reader may not have reached the last one yet.
        var confirmations: [(revision: Int64, time: ContinuousClock.Instant)] = []
    }

    private let state: Mutex<State>

    init(after revision: Int64) { state = Mutex(State(dispatcher: ChangeDispatcher(after: revision))) }

    /// - Returns: the number of the watch; `nil` if the feed is over.
    func add(_ wake: @escaping Wake, _ add: (inout ChangeDispatcher) -> Int) -> Int? {
        defer { interruptIfNeeded() }
        return state.withLock { state in
            guard !state.isOver else { return nil }
            let number = add(&state.dispatcher)
            state.wakes[number] = wake
            return number
        }
    }

    func remove(_ number: Int) {
        state.withLock { state in
            state.dispatcher.remove(number)
            state.wakes[number] = nil
        }
    }

    func setHurries(_ hurries: Bool, for number: Int) {
        state.withLock { $0.dispatcher.setHurries(hurries, for: number) }
        interruptIfNeeded()
    }

    /// The last known time at which the tree had no later revision than this one.
    func lastTime(at revision: Int64) -> ContinuousClock.Instant? {
        state.withLock { $0.confirmations.last { $0.revision <= revision }?.time }
    }

    private func interruptIfNeeded() { state.withLock { $0.dispatcher.needsNewRequest ? $0.interrupt.take() : nil }?() }

    /// - Throws: also `CancellationError`, if the dispatcher needs another request.
    private func ask(_ request: Tree.ChangeRequest, _ poller: inout ClusterPoller<Tree>) async throws -> Tree.Reply? {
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

    func withDispatcher<Value: Sendable>(_ body: (inout ChangeDispatcher) -> Value) throws -> Value {
        try state.withLock { state in
            if let failure = state.failure { throw failure }
            return body(&state.dispatcher)
        }
    }

    func run(_ poller: ClusterPoller<Tree>) async {
        var poller = poller
        Self.runningCount.add(1, ordering: .relaxed)
        defer { Self.runningCount.subtract(1, ordering: .relaxed) }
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
                    state.dispatcher.bufferLimit = Self.bufferBytes / Self.runningCount.load(ordering: .relaxed)
                    if let time = poller.confirmedAt {
                        state.confirmations = state.confirmations.suffix(1) + [(reply.revision, time)]
                    }
                    let result = state.dispatcher.receive(reply)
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
            let request = state.dispatcher.request(mayWait: mayWait)
            state.isOver = request == nil
            return request
        }
    }
}
