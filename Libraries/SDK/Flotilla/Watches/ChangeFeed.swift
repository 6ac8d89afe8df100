import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// Fetches the changes of one tree on behalf of all watches of a client. The feed stops when it has no watches or when
/// a request fails permanently, and later watches start a new feed.
final class ChangeFeed: Sendable {
    typealias Wake = @Sendable () -> Void

    /// The memory limit for buffered changes, which is divided equally among all running feeds of the process.
    private static let bufferBytes = 64 << 20
    private static let runningCount = Atomic(0)

    private struct State {
        var dispatcher: ChangeDispatcher
        var wakes: [Int: Wake] = [:]
        var isOver = false
        /// Cancels the long-polling query that is waiting for new changes, if there is such a query.
        var interrupt: (@Sendable () -> Void)?
        var failure: (any Error)?
        /// The last two revisions that the leader confirmed as current, each with the time of the confirmation. The
        /// older revision is kept because a watch may not have reached the newer revision yet.
        var confirmations: [(revision: Int64, time: ContinuousClock.Instant)] = []
    }

    private let state: Mutex<State>

    init(after revision: Int64) { state = Mutex(State(dispatcher: ChangeDispatcher(after: revision))) }

    /// Registers a watch. `add` adds the watch to the dispatcher, and `wake` is called when the watch may have new
    /// changes.
    ///
    /// - Returns: The number of the watch, or `nil` if the feed has stopped.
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

    /// Returns the latest known time at which the tree's revision was at most `revision`.
    func lastTime(at revision: Int64) -> ContinuousClock.Instant? {
        state.withLock { $0.confirmations.last { $0.revision <= revision }?.time }
    }

    private func interruptIfNeeded() { state.withLock { $0.dispatcher.needsNewRequest ? $0.interrupt.take() : nil }?() }

    /// Sends a request for changes, and returns the reply, or `nil` after a temporary failure.
    ///
    /// - Throws: The poller's error, or `CancellationError` if a long-polling request was cancelled because the
    ///   dispatcher needs to send a different request.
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
                    // Avoid long polling for one second. A cancelled query remains pending on the node for a while, so
                    // cancellations must be rare.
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
