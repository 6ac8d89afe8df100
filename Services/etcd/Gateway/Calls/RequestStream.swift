import Flotilla
import Synchronization

/// A queue that passes the requests of a streaming call from the connection to the call's task.
final class RequestStream: Sendable {
    private struct State {
        var waiting: [Encoded] = []
        var isFinished = false
    }

    /// Wakes the call's task.
    let signal = Signal()
    private let memory: Reservation
    private let state = Mutex(State())

    init(memory: Reservation) { self.memory = memory }

    private static func cost(of request: Encoded) -> Int { request.count + 64 }

    func append(_ request: Encoded) throws {
        try memory.add(Self.cost(of: request))
        state.withLock { $0.waiting.append(request) }
        signal.raise()
    }

    /// Records that the client will send no more requests, and wakes the call's task.
    func finish() {
        state.withLock { $0.isFinished = true }
        signal.raise()
    }

    /// Removes and returns up to 1,000 of the oldest requests. If more requests are waiting, raises `signal` so that
    /// the call's task fetches those too.
    func popBatch() -> (requests: [Encoded], isLast: Bool) {
        let (requests, hasMore, isFinished) = state.withLock { state in
            let requests = Array(state.waiting.prefix(1_000))
            state.waiting.removeFirst(requests.count)
            return (requests, !state.waiting.isEmpty, state.isFinished)
        }
        memory.remove(requests.reduce(0) { $0 + Self.cost(of: $1) })
        if hasMore { signal.raise() }
        return (requests, isFinished && !hasMore)
    }

    /// Waits for the single request of a server-streaming call.
    func only() async throws -> Encoded {
        while await signal.wait() {
            let (requests, isLast) = popBatch()
            guard requests.count <= 1 else { throw EtcdError(.invalidArgument, "the call takes only one request") }
            if let request = requests.first { return request }
            if isLast { throw EtcdError.noRequest }
        }
        throw CancellationError()
    }
}
