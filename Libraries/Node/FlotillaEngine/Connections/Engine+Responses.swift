import FlotillaConsensus
import FlotillaWire

/// Sends responses to clients, and rejects connections.
extension Engine {
    /// Sends the response to a client's request, and completes the request's audit record if there is one.
    package func respond(_ response: ClientResponse, to link: Link, correlation: UInt64) {
        auditOutcome(response, link: link.id, correlation: correlation)
        link.write { $0.writeFrame(response.frameType, correlation: correlation) { response.encodeBody(into: &$0) } }
        markDirty(link)
    }

    /// Sends the response to the request that `ticket` identifies, if its connection is still open.
    package func respond(_ response: ClientResponse, to ticket: RequestTicket) {
        guard let link = links[ticket.link] else {
            return auditOutcome(response, link: ticket.link, correlation: ticket.correlation)
        }
        respond(response, to: link, correlation: ticket.correlation)
    }

    /// Sends a potentially large response, and charges the unsent output to the share of `server` in the
    /// `AnswerBudget`.
    func respond(_ response: ClientResponse, from server: HostedServer, to ticket: RequestTicket) {
        guard let link = links[ticket.link] else { return }
        respond(response, to: link, correlation: ticket.correlation)
        answerBudget.chargeOutput(on: link, to: server.flow)
    }

    /// Sends the same response to all `waiters`, which the caller has removed from a `WaitList`.
    package func respond<Awaited>(_ response: @autoclosure () -> ClientResponse, to waiters: [WaitList<Awaited>.Waiter])
    {
        for waiter in waiters { respond(response(), to: waiter.ticket) }
    }

    /// Adds a request to `list` to wait for an operation that has already started. If the list is full, responds with
    /// `outcomeUnknown` instead.
    package func wait<Awaited>(_ ticket: RequestTicket, for awaited: Awaited, in list: inout WaitList<Awaited>) {
        guard list.isFull else { return list.add(ticket, for: awaited) }
        respond(.error(FlotillaError(.outcomeUnknown, "too many requests wait for the outcome")), to: ticket)
    }

    /// Closes a connection because this node rejects the remote process, or because the remote process has rejected
    /// this node.
    ///
    /// - Parameter sendsError: whether to send `error` to the remote process before closing the connection.
    package func refuseConnection(_ link: Link, _ error: FlotillaError, sendsError: Bool) {
        counters.refusedConnections += 1
        output.events.append(.peerRefused(reason: error.message))
        if case .unidentified(let dialled?) = link.role { dialEnded(dialled, failed: true) }
        link.role = .refused
        if sendsError { link.write { $0.writeFrame(.error) { error.encode(into: &$0) } } }
        link.closesAfterFlush = true
        markDirty(link)
    }

    package func ticket(_ correlation: UInt64, on link: Link, timeout: UInt32 = .max) -> RequestTicket {
        // Cap the timeout at one minute. A client that wants to wait longer repeats the request.
        RequestTicket(link: link.id, correlation: correlation, deadline: now + .milliseconds(Int(min(timeout, 60_000))))
    }
}
