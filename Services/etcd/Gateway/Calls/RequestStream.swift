import Flotilla
import Synchronization

/// The requests of a streaming call, on their way from the connection to the call's task.
final class RequestStream: Sendable {
    private struct State {
        var waiting: [Encoded] = []
        var isFinished = false
        var failure: EtcdError?
    }

    /// Whether the client wants an error when the cluster has no leader.
    let needsLeader: Bool
    /// Wakes the call's task.
    let signal = Signal()
    private let failed = Signal()
    private let memory: Reservation
    private let state = Mutex(State())

    init(needsLeader: Bool, memory: Reservation) { (self.needsLeader, self.memory) = (needsLeader, memory) }

    private static func cost(of request: Encoded) -> Int { request.count + 64 }

    func append(_ request: Encoded) throws {
        try memory.add(Self.cost(of: request))
        state.withLock { $0.waiting.append(request) }
        signal.raise()
    }

    /// The client sends no more requests.
    func finish() {
        state.withLock { $0.isFinished = true }
        signal.raise()
    }

    /// Takes the oldest requests. The signal is raised again if more are waiting.
    func take() -> (requests: [Encoded], isLast: Bool) {
        let (requests, hasMore, isFinished) = state.withLock { state in
            let requests = Array(state.waiting.prefix(1_000))
            state.waiting.removeFirst(requests.count)
            return (requests, !state.waiting.isEmpty, state.isFinished)
        }
        memory.remove(requests.reduce(0) { $0 + Self.cost(of: $1) })
        if hasMore { signal.raise() }
        return (requests, isFinished && !hasMore)
    }

    /// Ends the call, whatever it is waiting for.
    func fail(with error: EtcdError) {
        state.withLock { $0.failure = $0.failure ?? error }
        failed.raise()
    }

    /// Runs the call until it returns or `fail` is called.
    func run(_ body: @escaping @Sendable () async throws -> Void) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask(operation: body)
            group.addTask { [self] in
                await failed.wait()
                throw state.withLock { $0.failure } ?? EtcdError(CancellationError())
            }
            try await group.next()
            group.cancelAll()
        }
    }
}
