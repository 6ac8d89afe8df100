import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Serves clients' queries. Depending on its consistency, a query is answered immediately, or waits until a majority
/// has confirmed the leader and the member has applied the entries that the query must observe.
extension Engine {
    /// Handles a `queries` frame from a client.
    func receiveQueries(_ body: ByteBuffer, on link: Link) throws(WireError) {
        // Decode the whole frame before answering any query, so that a malformed frame is rejected as a whole.
        var count: UInt64 = 0
        var waits = false
        let (uid, consistency) = try QueryBatch.decode(body) { _, _, entry in
            count += 1
            if entry != nil { waits = true }
        }
        guard count <= Limits.openCommandsPerConnection else {
            throw WireError(.limit, "\(count) queries in a frame, the limit is \(Limits.openCommandsPerConnection)")
        }
        let ticket = WaitingReads.Ticket(
            link: link.id, body: body, deadline: now + configuration.readPatience, isForLeader: consistency == .leader)
        guard let server = server(uid, for: link) else {
            return refuse(
                ticket, server: uid, FlotillaError(.unknownServer, "node \(identity.name) hosts no member \(uid)"))
        }
        server.counters.queries += count
        guard waits else { return serve(ticket, consistency, count, by: server) }
        for part in try ticket.parts() { serve(part, consistency, 1, by: server) }
    }

    func serve(
        _ ticket: WaitingReads.Ticket, _ consistency: QueryConsistency, _ count: UInt64, by server: HostedServer
    ) {
        if consistency != .local, server.core.role != .leader, server.isFrozen {
            var ticket = ticket
            ticket.isForLeader = false
            return serve(ticket, .local, count, by: server)
        }
        switch consistency {
        case .local, .leader:
            guard mayAnswer(ticket, server) else { return }
            if ticket.isForLeader, server.core.role != .leader { return refuse(ticket, of: server, notLeader(server)) }
            if server.isRemovalHandled { return refuse(ticket, of: server, removed(server)) }
            guard let entry = ticket.after, entry.index > server.applied else { return answer(ticket, from: server) }
            var ticket = ticket
            ticket.isWatch = true
            guard server.reads.hasCapacity(for: ticket) else {
                return refuse(ticket, of: server, FlotillaError(.busy, "too many queries are waiting"))
            }
            server.reads.wait(ticket, until: entry.index)
            trackTimeouts(of: server)
        case .consistent:
            if let refusal = refusalToWait(ticket, for: server) { return refuse(ticket, of: server, refusal) }
            guard server.reads.hasCapacity(for: ticket) else {
                return refuse(ticket, of: server, FlotillaError(.busy, "too many consistent queries are waiting"))
            }
            server.counters.consistentQueries += count
            step(server, .read(token: server.reads.add(ticket)))
        }
    }

    /// Passes a command to the member's auxiliary state with linearizable consistency, that is, after the member has
    /// applied all commands that were acknowledged before this request.
    package func askConsistently(_ command: ByteBuffer, _ correlation: UInt64, of server: HostedServer, over link: Link)
    {
        let ticket = WaitingReads.Ticket(
            link: link.id, body: command, deadline: now + configuration.readPatience, aux: correlation)
        serve(ticket, .consistent, 1, by: server)
    }

    /// Responds to a request after a majority has confirmed that `leader` is still the leader. Use this method for
    /// responses that a deposed leader could get wrong.
    ///
    /// - Parameter needsMachine: Whether the state machine must also have applied all entries that were committed
    ///   before the request.
    package func respondOnceConfirmed(
        _ leader: HostedServer, to link: LinkID, correlation: UInt64, needsMachine: Bool,
        _ answer: @escaping (HostedMachine) -> ClientResponse
    ) {
        var ticket = WaitingReads.Ticket(link: link, body: ByteBuffer(), deadline: now + configuration.readPatience)
        ticket.isForLeader = true
        ticket.needsMachine = needsMachine
        // `unowned` is safe because only this engine calls the closure.
        ticket.look = { [unowned self] result in
            guard let link = links[link] else { return }
            switch result {
            case .success(let state): respond(answer(state.machine), to: link, correlation: correlation)
            case .failure(let error): respond(.error(error), to: link, correlation: correlation)
            }
        }
        // Pass a count of 0, so that the metrics do not count this read as a query.
        serve(ticket, .consistent, 0, by: leader)
    }

    /// Returns whether the member has a state machine that can answer queries. If not, this method also rejects the
    /// query.
    private func mayAnswer(_ ticket: WaitingReads.Ticket, _ server: HostedServer) -> Bool {
        guard let refusal = refusalOfAnswers(by: server) else { return true }
        refuse(ticket, of: server, refusal)
        return false
    }

    /// Returns the error for queries if the member is halted or distrusted, or its state machine is not restored yet.
    func refusalOfAnswers(by server: HostedServer) -> FlotillaError? {
        if let refusal = refusalOfState(by: server) { return refusal }
        guard server.restore.isMachineMissing else { return nil }
        return FlotillaError(.busy, "the state of \(server.creation.id) is still being read from its snapshot")
    }

    /// Returns the error for a linearizable query that must not wait on this member, or `nil` if the query may wait.
    ///
    /// While the state machine is being restored, a remote client's query is rejected, because the client retries and
    /// may then find another leader. Queries from the node's own process and requests to the auxiliary state are not
    /// retried, so they wait.
    private func refusalToWait(_ ticket: WaitingReads.Ticket, for server: HostedServer) -> FlotillaError? {
        guard ticket.needsMachine else { return nil }
        guard ticket.look == nil, ticket.aux == nil else { return refusalOfState(by: server) }
        return refusalOfAnswers(by: server)
    }

    func readIsReady(_ token: UInt64, at index: LogIndex, for server: HostedServer) {
        guard var ticket = server.reads.remove(token) else { return }
        if let refusal = refusalToWait(ticket, for: server) { return refuse(ticket, of: server, refusal) }
        guard ticket.needsMachine else { return answer(ticket, from: server) }
        ticket.isConfirmed = true
        server.reads.wait(ticket, until: max(index, ticket.after?.index ?? .zero))
        markDirty(server)
    }

    func readIsLost(_ token: UInt64, for server: HostedServer) {
        guard let ticket = server.reads.remove(token) else { return }
        refuse(ticket, of: server, notLeader(server))
    }

    /// Rejects the queries that wait for entries to be applied, because the member was removed from its cluster and may
    /// never receive those entries.
    func refuseWaitingQueries(ofRemoved server: HostedServer) {
        for ticket in server.reads.drainReady() { refuse(ticket, of: server, removed(server)) }
    }

    /// Returns the error for a query to a removed member. The code `notLeader` makes the client try another member.
    private func removed(_ server: HostedServer) -> FlotillaError {
        FlotillaError(.notLeader, "\(server.creation.id) was removed from its cluster and receives no further entries")
    }

    /// Fails the queries that have waited too long. A client that still needs the result retries the query.
    func checkWaitingQueries() {
        for server in trackedServers where !server.isObsolete && server.reads.count > 0 {
            unparkLateQueries(of: server)
            for ticket in server.reads.removeExpired(now) {
                let reason =
                    ticket.after.map { "\(server.creation.id) has not applied entry \($0.index) in time" }
                    ?? (ticket.isConfirmed
                        ? "\(server.creation.id) has not caught up in time for the query"
                        : "no majority has confirmed the leader in time")
                refuse(ticket, of: server, FlotillaError(.timeout, reason))
            }
        }
    }

    /// Answers the waiting queries whose required index the member has now applied.
    func answerReads(of server: HostedServer) {
        if !server.applyWaiters.isEmpty { answerApplyWaiters(of: server) }
        guard !server.isLent else { return }
        if server.reads.hasParked(checkedBefore: server.applied) { rechecks.add(server.flow) }
        guard !server.reads.isEmpty else { return }
        for ticket in server.reads.removeReady(through: server.applied) { answer(ticket, from: server) }
    }

    func refuse(_ ticket: WaitingReads.Ticket, of server: HostedServer, _ error: FlotillaError) {
        refuse(ticket, server: server.uid, error)
    }

    /// Rejects all queries in a `queries` frame with `error`.
    func refuseQueries(_ body: ByteBuffer, _ error: FlotillaError, on link: Link) throws(WireError) {
        var correlations: [UInt64] = []
        let (uid, _) = try QueryBatch.decode(body) { correlation, _, _ in correlations.append(correlation) }
        reject(correlations, server: uid, error, on: link)
    }

    private func refuse(_ ticket: WaitingReads.Ticket, server: ServerUID, _ error: FlotillaError) {
        if let look = ticket.look { return look(.failure(error)) }
        guard let link = links[ticket.link] else { return }
        if let correlation = ticket.aux { return respond(.error(error), to: link, correlation: correlation) }
        var queries = QueryBatch.Cursor(verified: ticket.body)
        reject(queries.drainCorrelations(), server: server, error, on: link)
    }
}

extension WaitingReads.Ticket {
    /// Splits this ticket into one ticket for each query, because each query may wait for a different entry.
    fileprivate func parts() throws(WireError) -> [WaitingReads.Ticket] {
        var parts: [WaitingReads.Ticket] = []
        _ = try QueryBatch.decode(body) { parts.append(part($1, correlation: $0, after: $2)) }
        return parts
    }

    /// Returns a copy of this ticket that contains only `query`.
    func part(_ query: ByteBuffer, correlation: UInt64, after entry: AppliedEntry?) -> WaitingReads.Ticket {
        var part = self
        part.after = entry
        part.body = QueryBatch.body(of: query, correlation: correlation)
        return part
    }
}

extension QueryBatch {
    /// Returns the body of a `queries` frame with one query. The target and the consistency are placeholders.
    static func body(of query: ByteBuffer, correlation: UInt64) -> ByteBuffer {
        var body = ByteBuffer()
        begin(target: .none, consistency: .local, into: &body)
        append(correlation: correlation, into: &body) { $0.writeImmutableBuffer(query) }
        setCount(1, from: 0, in: &body)
        return body
    }
}
