import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Has machines answer the queries of a frame, in steps.
extension Kernel {
    /// Answers queries whose server has a state that is fresh enough. Any later state is as well.
    func answer(_ ticket: WaitingReads.Ticket, from server: HostedServer) {
        if ticket.isForLeader, server.core.role != .leader { return refuse(ticket, of: server, notLeader(server)) }
        if let look = ticket.look { return look(.success((server.machine, queryContext(of: server)))) }
        guard let link = links[ticket.link] else { return }
        if let correlation = ticket.aux {
            return serveAux(ticket.body, waits: true, of: server, self.ticket(correlation, on: link, timeout: 0))
        }
        if let contradiction = ticket.after.flatMap({ contradiction(of: $0, in: server) }) {
            // With `overwritten` the client would ask again, but the entry that it waits for never comes.
            return refuse(ticket, of: server, FlotillaError(.invalidArgument, contradiction.message))
        }
        var queries = QueryBatch.Cursor(verified: ticket.body)
        var state: LogIndex?
        if mayRun(needing: .answer, in: server.flow, on: link) {
            let began = stopwatch()
            state = server.applied
            answerSome(&queries, of: ticket, from: server, to: link, since: began)
            endStep(of: server, since: began)
        }
        if !queries.isEmpty { answerLater(queries, after: state, of: ticket, from: server, to: link) }
    }

    /// - Parameter state: the index at which the frame's earlier queries were answered, if any were.
    private func answerLater(
        _ queries: QueryBatch.Cursor, after state: LogIndex?, of ticket: WaitingReads.Ticket, from server: HostedServer,
        to link: Link
    ) {
        var (rest, state) = (queries, state)
        queueWork(needing: .answer, in: server.flow, on: link, bytes: ticket.body.readableBytes) { [unowned self] in
            let hasChanged = exchange(&state, with: server.applied).map { $0 != server.applied } ?? false
            if hasChanged, !link.features.allowsSeparateQueries {
                let error = FlotillaError(
                    .busy, "the state has changed since the first queries of the frame were answered")
                reject(rest.drainCorrelations(), server: server.uid, error, on: link)
                return true
            }
            answerSome(&rest, of: ticket, from: server, to: link, since: stopwatch())
            return rest.isEmpty
        } refuse: { [unowned self] in
            reject(rest.drainCorrelations(), server: server.uid, $0, on: link)
        }
    }

    /// Answers queries until the time of a step is up, or the connection has enough to send.
    private func answerSome(
        _ queries: inout QueryBatch.Cursor, of ticket: WaitingReads.Ticket, from server: HostedServer, to link: Link,
        since began: UInt64
    ) {
        let isDeposed = ticket.isForLeader && server.core.role != .leader
        if let refusal = isDeposed ? notLeader(server) : refusalOfAnswers(by: server) {
            return reject(queries.drainCorrelations(), server: server.uid, refusal, on: link)
        }
        if ticket.mayPark, park(ticket, in: server) { return _ = queries.next() }
        let context = queryContext(of: server)
        var refused: [(error: FlotillaError, correlations: [UInt64])] = []
        var waiting: [WaitingEntryRead] = []
        var timer = StepTimer(began: began)
        var spare = spareAnswers(to: queries, at: context, of: server, timer)
        while let (correlation, query) = queries.next() {
            let evaluation =
                spare?.popFirst().map { write($0, correlation, at: context, from: server, to: link) }
                ?? evaluate(query, correlation, at: context, in: server, for: link)
            switch evaluation {
            case .answered: break
            case .failed(let reason):
                let error = refusalOfQuery(by: server, because: reason)
                if refused.last?.error != error { refused.append((error, [])) }
                refused[refused.count - 1].correlations.append(correlation)
            case .needs(let pending):
                let asked = WaitingEntryRead.Query(
                    link: link.id, correlation: correlation, query: query, context: context)
                let read = WaitingEntryRead(reader: .query(asked), pending: pending)
                if !finishFromMemory(read, of: server) { waiting.append(read) }
            }
            if queries.isEmpty || link.isChoked || spare?.isEmpty ?? timer.isOver(by: stopwatch) { break }
        }
        markDirty(link)
        for (error, correlations) in refused { reject(correlations, server: server.uid, error, on: link) }
        fetchEntries(for: waiting, of: server)
    }

    private func write(
        _ spare: SpareAnswer, _ correlation: UInt64, at context: QueryContext, from server: HostedServer, to link: Link
    ) -> Evaluation {
        guard case .answered = spare.evaluation else { return spare.evaluation }
        writeAnswer(correlation, at: context, from: server, to: link) { buffer in
            buffer.writeImmutableBuffer(spare.bytes)
            return true
        }
        return .answered
    }

    func refusalOfQuery(by server: HostedServer, because reason: WireError?) -> FlotillaError {
        guard let reason else { return trapped(server, on: "query") }
        let machine = "the state machine of \(server.creation.id)"
        let text = String(decoding: reason.message.utf8.prefix(512), as: UTF8.self)
        return reason.code == .thrown
            ? FlotillaError(.refused, "\(machine) rejects this query: \(text)")
            : FlotillaError(.malformed, "\(machine) can't read this query: \(text)")
    }

    func queryContext(of server: HostedServer) -> QueryContext {
        QueryContext(index: server.applied, term: server.appliedTerm, machineVersion: server.machineVersion)
    }

    /// What has come of evaluating a query.
    enum Evaluation {
        case answered
        /// The machine can't read the query, or has thrown; `nil` if it has trapped on the spare thread.
        case failed(WireError?)
        case needs(PendingRead)
    }

    /// Has the machine answer a query, or say which entries it needs for that.
    func evaluate(
        _ query: ByteBuffer, _ correlation: UInt64, at context: QueryContext, in server: HostedServer, for link: Link
    ) -> Evaluation {
        var outcome = Evaluation.answered
        writeAnswer(correlation, at: context, from: server, to: link) { buffer in
            do throws(WireError) {
                guard let pending = try server.machine.answer(query, at: context, into: &buffer) else { return true }
                outcome = .needs(pending)
            } catch { outcome = .failed(error) }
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
            budget.reserve(forSending: length)
            buffer.setInteger(UInt32(length), at: start + 16, endianness: .little)
            return 1
        }
        answerBudget.chargeOutput(on: link, to: server.flow)
        guard let excess else { return }
        let reason = "the result has \(excess) bytes, the limit is \(Self.answerBytesMax)"
        reject([correlation], server: server.uid, FlotillaError(.tooLarge, reason), on: link)
    }
}
