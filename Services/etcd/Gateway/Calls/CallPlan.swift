import Flotilla
import NIOCore

/// How the gateway executes a unary call. Common calls run without a Swift task, because creating a task would cost
/// more than all the other work of handling a put.
enum CallPlan: Sendable {
    typealias Finish = @Sendable (Call, Tree.Reply) throws -> ByteBuffer

    /// A single request to the store that is not a scan of many keys, and the closure that encodes its reply.
    case request(StoreRequest, then: Finish)
    case task(@Sendable () async throws -> ByteBuffer)

    /// Executes the call in the current task, and returns the encoded response.
    func run(_ call: Call) async throws -> ByteBuffer {
        switch self {
        case .request(let request, let finish): try finish(call, call.link.accept(await request.outcome()))
        case .task(let work): try await work()
        }
    }
}

/// A handle for cancelling a call in progress.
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
