import DequeModule
import Flotilla
import NIOCore

/// A command that can wait in a `CommandWindow`.
protocol WaitingCommand: Sendable {
    var byteCount: Int { get }
    var isCancelled: Bool { get }
    func send(_ complete: @escaping StoreRequest.Complete)
}

/// Sends a limited number of a store's commands at a time, in order. More would gain no speed, and renewals of leases would wait
/// behind them.
///
/// Unchecked, because its state is used only on the event loop.
final class CommandWindow<Command: WaitingCommand>: @unchecked Sendable {
    private let loop: any EventLoop
    /// A command takes one to four places, by its length.
    private var room = 1_024
    private var waiting = Deque<(request: Command, complete: StoreRequest.Complete, deadline: NIODeadline)>()
    private var isSending = false

    /// - Parameter loop: that of the store's client.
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
        // A client that has shut down completes each request at once, which must not deepen the stack.
        guard !exchange(&isSending, with: true) else { return }
        defer { isSending = false }
        while room > 0, let (request, complete, deadline) = waiting.popFirst() {
            if request.isCancelled {
                complete(.failure(CancellationError()))
            } else if deadline < loop.now {
                // Callers that repeat a command through an outage look for this code.
                complete(.failure(FlotillaError(.timeout, "too many commands were waiting")))
            } else {
                send(request, complete)
            }
        }
    }
}
