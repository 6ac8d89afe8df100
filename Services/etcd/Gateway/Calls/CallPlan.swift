import Flotilla
import NIOCore

/// How a call with one answer is served. A task would cost more than all the rest of a put, so the usual calls do without.
enum CallPlan: Sendable {
    typealias Finish = @Sendable (Call, Tree.Reply) throws -> ByteBuffer

    /// One request to the store, which is no scan.
    case request(StoreRequest, then: Finish)
    case task(@Sendable () async throws -> ByteBuffer)

    /// Serves the call in the present task.
    func run(_ call: Call) async throws -> ByteBuffer {
        switch self {
        case .request(let request, let finish): try finish(call, call.link.accept(await request.outcome()))
        case .task(let work): try await work()
        }
    }
}

/// A call that has started.
enum RunningCall {
    case request(StoreRequest)
    case task(Task<Void, Never>)

    func cancel() {
        switch self {
        case .request(let request): request.cancel()
        case .task(let task): task.cancel()
        }
    }
}
