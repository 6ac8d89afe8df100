import DequeModule
import Flotilla
import NIOCore

/// A command that can wait in a `CommandWindow`.
protocol WaitingCommand: Sendable {
    var byteCount: Int { get }
    var isCancelled: Bool { get }
    func send(_ complete: @escaping StoreRequest.Complete)
}

/// Limits the number of a store's commands in flight, and queues further commands in order. More concurrent commands
/// would not increase throughput, and would delay lease renewals.
///
/// `@unchecked Sendable` is safe because the state is accessed only on the event loop.
final class CommandWindow<Command: WaitingCommand>: @unchecked Sendable {
    private let loop: any EventLoop
    /// The remaining capacity of the window. Each command in flight uses one to four units, depending on its size.
    private var room = 1_024
    private var waiting = Deque<(request: Command, complete: StoreRequest.Complete, deadline: NIODeadline)>()
    private var isSending = false

    /// Creates an empty window.
    ///
    /// - Parameter loop: The event loop of the store's Flotilla client.
    init(on loop: any EventLoop) { self.loop = loop }

    func add(_ request: Command, _ complete: @escaping StoreRequest.Complete) {
        guard loop.inEventLoop else { return loop.execute { self.add(request, complete) } }
        if room > 0, waiting.isEmpty { return send(request, complete) }
        waiting.append((request, complete, loop.now + RequestLimits.time))
    }

    private func send(_ request: Command, _ complete: @escaping StoreRequest.Complete) {
        let places = min(4, 1 + request.byteCount >> 12)
        room -= places
        request.send { [self] result in
            room += places
            complete(result)
            sendWaiting()
        }
    }

    private func sendWaiting() {
        // Prevent recursion. After the Flotilla client has shut down, each request completes synchronously and calls
        // this method again.
        guard !exchange(&isSending, with: true) else { return }
        defer { isSending = false }
        while room > 0, let (request, complete, deadline) = waiting.popFirst() {
            if request.isCancelled {
                complete(.failure(CancellationError()))
            } else if deadline < loop.now {
                // Fail with `FlotillaError.timeout`, because callers that retry a command during an outage treat this
                // error as temporary.
                complete(.failure(FlotillaError(.timeout, "too many commands were waiting")))
            } else {
                send(request, complete)
            }
        }
    }
}
