import FlotillaWire

/// Answers to clients' requests, and refused connections.
extension Kernel {
    /// Answers a request of a client.
    func respond(_ response: ClientResponse, to link: Link, correlation: UInt64) {
        auditOutcome(response, link: link.id, correlation: correlation)
        link.write { $0.writeFrame(response.frameType, correlation: correlation) { response.encodeBody(into: &$0) } }
        markDirty(link)
    }

    /// Answers a request that has waited, if its connection is still open.
    func respond(_ response: ClientResponse, to ticket: RequestTicket) {
        guard let link = links[ticket.link] else {
            return auditOutcome(response, link: ticket.link, correlation: ticket.correlation)
        }
        respond(response, to: link, correlation: ticket.correlation)
    }

    /// Answers a request with something long that a server has read.
    func respond(_ response: ClientResponse, from server: HostedServer, to ticket: RequestTicket) {
        guard let link = links[ticket.link] else { return }
        respond(response, to: link, correlation: ticket.correlation)
        answerBudget.chargeOutput(on: link, to: server.flow)
    }

    /// Gives one answer to all requests that were taken from a `WaitList`.
    func respond<Awaited>(_ response: @autoclosure () -> ClientResponse, to waiters: [WaitList<Awaited>.Waiter]) {
        for waiter in waiters { respond(response(), to: waiter.ticket) }
    }

    /// Lets a request wait for the outcome of something that has begun, unless the list is full.
    func wait<Awaited>(_ ticket: RequestTicket, for awaited: Awaited, in list: inout WaitList<Awaited>) {
        guard list.isFull else { return list.add(ticket, for: awaited) }
        respond(.error(FlotillaError(.outcomeUnknown, "too many requests wait for the outcome")), to: ticket)
    }

    /// Closes a connection because the other side breaks a rule, or refuses this one.
    ///
    /// - Parameter sendsError: whether the other side gets the error before the connection closes.
    func refuseConnection(_ link: Link, _ error: FlotillaError, sendsError: Bool) {
        counters.refusedConnections += 1
        output.events.append(.peerRefused(reason: error.message))
        if case .unidentified(let dialled?) = link.role { dialEnded(dialled, failed: true) }
        link.role = .refused
        if sendsError { link.write { $0.writeFrame(.error) { error.encode(into: &$0) } } }
        link.closesAfterFlush = true
        markDirty(link)
    }
}
