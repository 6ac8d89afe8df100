import FlotillaWire
import NIOCore

/// Submits single commands and queries. These methods are not generic, so that they need no type metadata.
///
/// A thousand waiting tasks do not fit into a processor's cache. The asynchronous functions on this path therefore
/// leave their work to functions that are not inlined, which keeps the tasks' frames small.
extension FlotillaClient {
    /// An operation that has been encoded, but not submitted yet.
    private struct Unsent {
        var item: ByteBuffer?
        let kind: OperationKind
        let route: Int
        let deadline: NIODeadline
    }

    /// Submits an encoded operation, and waits for its result.
    @usableFromInline
    func submit(
        _ item: consuming ByteBuffer, _ kind: OperationKind, route: Int, _ timeout: Duration?
    ) async throws -> RawResult {
        try Task.checkCancellation()
        var unsent = Unsent(item: consume item, kind: kind, route: route, deadline: deadline(timeout))
        let ticket = submissions.nextNumber()
        return try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { submit(&unsent, ticket: ticket, for: .task($0)) }
        } onCancel: {
            cancel(ticket)
        }
    }

    @inline(never)
    private func submit(_ unsent: inout Unsent, ticket: UInt64, for caller: Caller) {
        // Free the item before the task suspends, so that the next caller reuses memory that is still in the cache.
        guard let item = unsent.item.take() else { preconditionFailure("an operation is submitted twice") }
        submit(item, unsent.kind, route: unsent.route, ticket: ticket, deadline: unsent.deadline, for: caller)
        // Check for cancellation again. If the cancellation handler ran before the operation was submitted, the
        // handler found nothing to cancel.
        if Task.isCancelled { cancel(ticket) }
    }

    /// Submits an encoded operation, whose result goes to `caller`.
    ///
    /// - Parameter ticket: The number with which the operation can be cancelled.
    func submit(
        _ item: consuming ByteBuffer, _ kind: OperationKind, route: Int, ticket: UInt64, deadline: NIODeadline,
        for caller: Caller
    ) {
        let admission = submissions.submitOrWait(
            SubmissionQueue.Waiter(
                route: route, kind: kind, item: item, sink: .caller(caller), correlation: ticket, deadline: deadline))
        guard case .accepted(let isWakeNeeded) = admission else { return caller.resume(.failure(admission.refusal)) }
        if isWakeNeeded { wake() }
    }

    /// Cancels the command or query with the given ticket.
    func cancel(_ ticket: UInt64) {
        eventLoop.execute { [core] in core.value.cancel(ticket) }
    }
}
