import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Queries. They are answered at once, or wait until the leader is confirmed and the entries are applied that they must
/// see.
extension Kernel {
    /// Handles a `queries` frame from a client.
    func receiveQueries(_ body: ByteBuffer, on link: Link) throws(WireError) {
        // The whole frame is read before anything is answered, so that a broken frame is refused as a whole.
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
                ticket, server: uid, FlotillaError(.unknownServer, "node \(identity.name) hosts no server \(uid)"))
        }
        server.counters.queries += count
        guard waits else { return serve(ticket, consistency, count, by: server) }
        for part in try ticket.parts() { serve(part, consistency, 1, by: server) }
    }

    func serve(
        _ ticket: WaitingReads.Ticket, _ consistency: QueryConsistency, _ count: UInt64, by server: HostedServer
    ) {
        switch consistency {
        case .local, .leader:
            guard mayAnswer(ticket, server) else { return }
            if ticket.isForLeader, server.core.role != .leader { return refuse(ticket, of: server, notLeader(server)) }
            guard let entry = ticket.after, entry.index > server.applied else { return answer(ticket, from: server) }
            if server.core.isRemoved { return refuse(ticket, of: server, removed(server)) }
            var ticket = ticket
            ticket.isWatch = true
            guard server.reads.hasRoom(for: ticket) else {
                return refuse(ticket, of: server, FlotillaError(.busy, "too many queries wait"))
            }
            server.reads.wait(ticket, until: entry.index)
            trackTimeouts(of: server)
        case .consistent:
            if let refusal = refusalToWait(ticket, for: server) { return refuse(ticket, of: server, refusal) }
            guard server.reads.hasRoom(for: ticket) else {
                return refuse(ticket, of: server, FlotillaError(.busy, "too many consistent queries wait"))
            }
            server.counters.consistentQueries += count
            step(server, .read(token: server.reads.add(ticket)))
        }
    }

    /// Asks a member's aux state once the member has applied all that was acknowledged before.
    func askConsistently(_ command: ByteBuffer, _ correlation: UInt64, of server: HostedServer, over link: Link) {
        let ticket = WaitingReads.Ticket(
            link: link.id, body: command, deadline: now + configuration.readPatience, aux: correlation)
        serve(ticket, .consistent, 1, by: server)
    }

    /// Responds to a request once a majority has confirmed a leader. For answers that a deposed leader could get wrong.
    ///
    /// - Parameter needsMachine: whether the machine must have applied all that was committed before.
    func respondOnceConfirmed(
        _ leader: HostedServer, to link: LinkID, correlation: UInt64, needsMachine: Bool,
        _ answer: @escaping (HostedMachine) -> ClientResponse
    ) {
        var ticket = WaitingReads.Ticket(link: link, body: ByteBuffer(), deadline: now + configuration.readPatience)
        ticket.isForLeader = true
        ticket.needsMachine = needsMachine
        // Only this kernel calls the closure, so it is alive then.
        ticket.look = { [unowned self] result in
            guard let link = links[link] else { return }
            switch result {
            case .success(let state): respond(answer(state.machine), to: link, correlation: correlation)
            case .failure(let error): respond(.error(error), to: link, correlation: correlation)
            }
        }
        // It counts as no query in the metrics.
        serve(ticket, .consistent, 0, by: leader)
    }

    /// Refuses a query if there is no state that could answer it.
    private func mayAnswer(_ ticket: WaitingReads.Ticket, _ server: HostedServer) -> Bool {
        guard let refusal = refusalOfAnswers(by: server) else { return true }
        refuse(ticket, of: server, refusal)
        return false
    }

    /// Why a server has no state that could answer queries; `nil` if it has one.
    func refusalOfAnswers(by server: HostedServer) -> FlotillaError? {
        if let failure = server.failure { return halted(server, failure) }
        guard server.storage.isMachineMissing else { return nil }
        return FlotillaError(.busy, "the state of \(server.creation.id) is still being read from its snapshot")
    }

    /// Why a consistent query can't wait here; `nil` if it can. A client asks again while the server has no state, and by
    /// then another member may lead. Whoever asks within the process or asks an aux state does not, so these wait.
    private func refusalToWait(_ ticket: WaitingReads.Ticket, for server: HostedServer) -> FlotillaError? {
        guard ticket.needsMachine else { return nil }
        guard ticket.look == nil, ticket.aux == nil else { return server.failure.map { halted(server, $0) } }
        return refusalOfAnswers(by: server)
    }

    func readIsReady(_ token: UInt64, at index: LogIndex, for server: HostedServer) {
        guard var ticket = server.reads.take(token) else { return }
        if let refusal = refusalToWait(ticket, for: server) { return refuse(ticket, of: server, refusal) }
        guard ticket.needsMachine else { return answer(ticket, from: server) }
        ticket.isConfirmed = true
        server.reads.wait(ticket, until: max(index, ticket.after?.index ?? .zero))
        markDirty(server)
    }

    func readIsLost(_ token: UInt64, for server: HostedServer) {
        guard let ticket = server.reads.take(token) else { return }
        refuse(ticket, of: server, notLeader(server))
    }

    /// Refuses the queries that wait for entries, since the server was removed from its cluster and may never get them.
    func refuseWaitingQueries(ofRemoved server: HostedServer) {
        for ticket in server.reads.takeAllReady() { refuse(ticket, of: server, removed(server)) }
    }

    /// With this code a client asks another server.
    private func removed(_ server: HostedServer) -> FlotillaError {
        FlotillaError(.notLeader, "\(server.creation.id) was removed from its cluster and hears of no further entries")
    }

    /// Refuses queries that have waited too long. A client that still wants an answer asks again.
    func checkWaitingQueries() {
        for server in trackedServers where !server.isDeleted && server.reads.count > 0 {
            for ticket in server.reads.takeLate(now) {
                let reason =
                    ticket.after.map { "\(server.creation.id) has not applied entry \($0.index) in time" }
                    ?? (ticket.isConfirmed
                        ? "\(server.creation.id) has not applied in time what the query must see"
                        : "no majority has confirmed the leader in time")
                refuse(ticket, of: server, FlotillaError(.timeout, reason))
            }
        }
    }

    /// Answers the queries whose index is applied.
    func answerReads(of server: HostedServer) {
        if !server.applyWaiters.isEmpty { answerApplyWaiters(of: server) }
        guard !server.reads.isEmpty else { return }
        for ticket in server.reads.takeReady(through: server.applied) {
            if ticket.isForLeader, server.core.role != .leader {
                refuse(ticket, of: server, notLeader(server))
            } else {
                answer(ticket, from: server)
            }
        }
    }

    private func answer(_ ticket: WaitingReads.Ticket, from server: HostedServer) {
        if let look = ticket.look { return look(.success((server.machine, queryContext(of: server)))) }
        guard let link = links[ticket.link] else { return }
        if let correlation = ticket.aux {
            return answerAux(ticket.body, waits: true, of: server, self.ticket(correlation, on: link, timeout: 0))
        }
        if let contradiction = ticket.after.flatMap({ contradiction(of: $0, in: server) }) {
            // With `overwritten` the client would ask again, but the entry that it waits for never comes.
            return refuse(ticket, of: server, FlotillaError(.invalidArgument, contradiction.message))
        }
        let context = queryContext(of: server)
        var unreadable: [UInt64] = []
        var unsent: [UInt64] = []
        var waiting: [WaitingEntryRead] = []
        var trapping: [UInt64] = []
        var spare = spareAnswers(to: ticket.body, at: context, of: server)
        // It was decoded before without an error, so it can't throw now.
        _ = try? QueryBatch.decode(ticket.body) { correlation, query, _ in
            guard link.waitingBytes < Self.unsentBytesMax else { return unsent.append(correlation) }
            let evaluation: Evaluation
            switch spare?.popFirst() {
            case nil: evaluation = evaluate(query, correlation, at: context, in: server, for: link)
            case .answer(let answer)?:
                return writeAnswer(correlation, at: context, from: server, to: link) { buffer in
                    buffer.writeImmutableBuffer(answer)
                    return true
                }
            case .needs(let pending)?: evaluation = .needs(pending)
            case .unreadable?: evaluation = .unreadable
            case .trapped?: return trapping.append(correlation)
            case .notAsked?: return unsent.append(correlation)
            }
            switch evaluation {
            case .answered: break
            case .unreadable: unreadable.append(correlation)
            case .needs(let pending):
                let asked = WaitingEntryRead.Query(
                    link: link.id, correlation: correlation, query: query, context: context)
                let read = WaitingEntryRead(reader: .query(asked), pending: pending)
                if !finishFromMemory(read, of: server) { waiting.append(read) }
            }
        }
        markDirty(link)
        reject(unsent, server: server.uid, Self.tooManyAnswers, on: link)
        reject(unreadable, server: server.uid, unreadableQuery(server), on: link)
        if !trapping.isEmpty { reject(trapping, server: server.uid, trapped(server, on: "query"), on: link) }
        fetchEntries(for: waiting, of: server)
    }

    /// How many bytes of answers may gather for one connection in a turn.
    static let unsentBytesMax = 32 << 20
    static let tooManyAnswers = FlotillaError(.busy, "too many answers wait to be read")

    func unreadableQuery(_ server: HostedServer) -> FlotillaError {
        FlotillaError(.malformed, "the machine of \(server.creation.id) can't read this query")
    }

    func queryContext(of server: HostedServer) -> QueryContext {
        QueryContext(index: server.applied, term: server.appliedTerm, machineVersion: server.machineVersion)
    }

    /// What has come of evaluating a query.
    enum Evaluation {
        case answered
        /// The machine can't read the query.
        case unreadable
        case needs(PendingRead)
    }

    /// Has the machine answer a query, or say which entries it needs for that.
    func evaluate(
        _ query: ByteBuffer, _ correlation: UInt64, at context: QueryContext, in server: HostedServer, for link: Link
    ) -> Evaluation {
        var outcome = Evaluation.answered
        writeAnswer(correlation, at: context, from: server, to: link) { buffer in
            do {
                guard let pending = try server.machine.answer(query, at: context, into: &buffer) else { return true }
                outcome = .needs(pending)
            } catch { outcome = .unreadable }
            return false
        }
        return outcome
    }

    /// The longest answer. It may contain what the longest command has put, with more fields around that.
    private static let answerBytesMax = Limits.commandBytesMax + 4_096

    /// Appends the answer to one query, if `write` returns `true`. Answers are appended one by one, so that a long
    /// frame is closed in time. An answer that is too long for any frame is rejected.
    func writeAnswer(
        _ correlation: UInt64, at context: QueryContext, from server: HostedServer, to link: Link,
        _ write: (inout ByteBuffer) -> Bool
    ) {
        var excess: Int?
        link.writeResults(.answers, server: server.uid, term: server.core.term) { buffer in
            let start = buffer.writerIndex
            buffer.writeMultipleIntegers(correlation, context.index.rawValue, UInt32(0), endianness: .little)
            guard write(&buffer) else {
                buffer.moveWriterIndex(to: start)
                return 0
            }
            let length = buffer.writerIndex - start - ResultBatch.itemByteCount
            guard length <= Self.answerBytesMax else {
                excess = length
                buffer.moveWriterIndex(to: start)
                return 0
            }
            buffer.setInteger(UInt32(length), at: start + 16, endianness: .little)
            return 1
        }
        guard let excess else { return }
        let reason = "the answer has \(excess) bytes, the limit is \(Self.answerBytesMax)"
        reject([correlation], server: server.uid, FlotillaError(.tooLarge, reason), on: link)
    }

    func refuse(_ ticket: WaitingReads.Ticket, of server: HostedServer, _ error: FlotillaError) {
        refuse(ticket, server: server.uid, error)
    }

    /// Refuses all queries of a frame.
    func refuseQueries(_ body: ByteBuffer, _ error: FlotillaError, on link: Link) throws(WireError) {
        var correlations: [UInt64] = []
        let (uid, _) = try QueryBatch.decode(body) { correlation, _, _ in correlations.append(correlation) }
        reject(correlations, server: uid, error, on: link)
    }

    private func refuse(_ ticket: WaitingReads.Ticket, server: ServerUID, _ error: FlotillaError) {
        if let look = ticket.look { return look(.failure(error)) }
        guard let link = links[ticket.link] else { return }
        if let correlation = ticket.aux { return respond(.error(error), to: link, correlation: correlation) }
        var correlations: [UInt64] = []
        // It was decoded before it became a ticket, so it can't throw now.
        _ = try? QueryBatch.decode(ticket.body) { correlation, _, _ in correlations.append(correlation) }
        reject(correlations, server: server, error, on: link)
    }
}

extension WaitingReads.Ticket {
    /// One ticket for each query, since each may wait for another entry.
    fileprivate func parts() throws(WireError) -> [WaitingReads.Ticket] {
        var parts: [WaitingReads.Ticket] = []
        _ = try QueryBatch.decode(body) { correlation, query, entry in
            var part = self
            part.after = entry
            part.body = ByteBuffer()
            // The target and the consistency were read from the whole frame; nothing reads them here.
            QueryBatch.begin(target: .none, consistency: .local, into: &part.body)
            QueryBatch.append(correlation: correlation, into: &part.body) { $0.writeImmutableBuffer(query) }
            QueryBatch.setCount(1, from: 0, in: &part.body)
            parts.append(part)
        }
        return parts
    }
}
