import FlotillaMachine
import Logging

/// A function that is registered on a node, and that state machines call with `Effects.call`.
///
/// Each handler runs in its own task, so members do not wait for the handler. Calls to one handler run sequentially, in
/// the order of the effects. If a handler throws, the node logs the error and does not retry the call.
///
/// Up to 65,536 calls can wait for each handler. The node drops further calls and logs a warning. When the node stops,
/// it cancels the running call and discards the waiting calls.
public typealias MachineHandler = @Sendable (HandlerCall) async throws -> Void

/// Calls the handlers of a node.
final class HandlerRunner: Sendable {
    /// The maximum number of queued calls for each handler. The node drops further calls and logs a warning.
    private static let waitingMax = 65_536

    private let inboxes: [String: AsyncStream<HandlerCall>.Continuation]
    private let tasks: [Task<Void, Never>]
    private let logger: Logger

    init(_ handlers: [String: MachineHandler], logger: Logger) {
        var inboxes: [String: AsyncStream<HandlerCall>.Continuation] = [:]
        var tasks: [Task<Void, Never>] = []
        for (name, handler) in handlers {
            let (calls, inbox) = AsyncStream.makeStream(
                of: HandlerCall.self, bufferingPolicy: .bufferingOldest(Self.waitingMax))
            inboxes[name] = inbox
            tasks.append(
                Task {
                    for await call in calls {
                        // An `AsyncStream` still yields its buffered elements after cancellation.
                        if Task.isCancelled { return }
                        do { try await handler(call) } catch {
                            logger.warning("handler '\(name)' failed for \(call.server): \(error)")
                        }
                    }
                })
        }
        self.inboxes = inboxes
        self.tasks = tasks
        self.logger = logger
    }

    /// Queues a call without waiting for it.
    func run(_ call: HandlerCall) {
        guard let inbox = inboxes[call.handler] else {
            return logger.warning("\(call.server) wants handler '\(call.handler)' called, which is not registered")
        }
        if case .dropped = inbox.yield(call) {
            logger.warning("a call of handler '\(call.handler)' by \(call.server) is dropped: too many wait")
        }
    }

    /// Drops the waiting calls, and cancels and awaits the running ones.
    func stop() async {
        for inbox in inboxes.values { inbox.finish() }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }
}
