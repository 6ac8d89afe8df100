import FlotillaMachine
import FlotillaWire
import Logging

/// A function that is registered on a node, and that state machines call with `Effects.call`.
///
/// Each handler runs in its own task, so members do not wait for the handler. Calls to one handler run sequentially, in
/// the order of the effects. If a handler throws, the node logs the error and does not retry the call.
///
/// Up to 65,536 calls can wait for each handler. The node drops further calls and logs a warning. When the node stops,
/// it cancels the running call and discards the waiting calls.
public typealias MachineHandler = @Sendable (HandlerCall) async throws -> Void

/// Returns a ``MachineHandler`` that decodes the argument of each call.
///
/// If the argument is not an `Argument`, the node logs the error, and the closure is not called.
public func machineHandler<Argument: WireCodable>(
    _ handler: @escaping @Sendable (_ argument: Argument, _ call: HandlerCall) async throws -> Void
) -> MachineHandler {
    { call in
        var reader = WireReader(call.argument)
        let argument = try Argument(from: &reader)
        guard reader.remaining == 0 else {
            throw WireError(.malformed, "the argument has \(reader.remaining) more bytes than a \(Argument.self)")
        }
        try await handler(argument, call)
    }
}

/// Runs the `MachineHandler` functions that state machines call, with one task and one queue for each handler.
final class HandlerRunner: Sendable {
    /// The maximum number of queued calls for each handler. The node drops further calls and logs a warning.
    private static let waitingMax = 65_536

    private let inboxes: [String: AsyncStream<HandlerCall>.Continuation]
    private let tasks: [Task<Void, Never>]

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
    }

    /// Queues a call without waiting for it.
    ///
    /// - Returns: The reason if the call was dropped, or else `nil`.
    @discardableResult
    func run(_ call: HandlerCall) -> String? {
        guard let inbox = inboxes[call.handler] else {
            return "a call of handler '\(call.handler)', which is not registered"
        }
        guard case .dropped = inbox.yield(call) else { return nil }
        return "a call of handler '\(call.handler)', which already has \(Self.waitingMax) calls waiting"
    }

    /// Discards the queued calls, cancels the running calls, and waits for them to finish.
    func stop() async {
        for inbox in inboxes.values { inbox.finish() }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }
}
