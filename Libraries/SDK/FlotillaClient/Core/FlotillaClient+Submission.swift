import FlotillaWire
import NIOCore

/// Submits single commands and queries. These methods are not generic, so that they need no type metadata.
extension FlotillaClient {
    /// Submits an encoded operation, and waits for its result.
    @usableFromInline
    func submit(
        _ item: consuming ByteBuffer, _ kind: OperationKind, route: Int, _ timeout: Duration?
    ) async throws -> RawResult {
        try Task.checkCancellation()
        // Free the item before the task suspends, so that the next caller reuses memory that is still in the cache.
        var unsent: ByteBuffer? = consume item
        let ticket = submissions.nextNumber()
        let deadline = deadline(timeout)
        return try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { continuation in
                let item = unsent.take() ?? ByteBuffer()
                submit(item, kind, route: route, ticket: ticket, deadline: deadline, for: .task(continuation))
                // Check for cancellation again. If the cancellation handler ran before the operation was submitted, the
                // handler found nothing to cancel.
                if Task.isCancelled { cancel(ticket) }
            }
        } onCancel: {
            cancel(ticket)
        }
    }

    /// Submits an encoded operation, waits for its result, and reports the operation to `observer`.
    @usableFromInline
    func submit(
        _ item: ByteBuffer, _ kind: OperationKind, route: Int, _ timeout: Duration?,
        observedBy observer: any OperationObserver, on cluster: ClusterName
    ) async throws -> RawResult {
        try Task.checkCancellation()
        let observed = observer.begin(isQuery: kind.isQuery, on: cluster)
        do {
            let result = try await submit(item, kind, route: route, timeout)
            observed.end(nil)
            return result
        } catch {
            observed.end(error)
            throw error
        }
    }

    /// Submits an encoded operation, whose result goes to `caller`.
    ///
    /// - Parameter ticket: The number with which the operation can be cancelled.
    func submit(
        _ item: ByteBuffer, _ kind: OperationKind, route: Int, ticket: UInt64, deadline: NIODeadline, for caller: Caller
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
