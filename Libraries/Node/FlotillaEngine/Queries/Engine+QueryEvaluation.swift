import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Evaluates the queries of a frame against a state machine, split into time-limited steps.
extension Engine {
    /// Answers the queries in `ticket`. The member's state must be recent enough for the queries. Evaluation may be
    /// deferred, because any later state is also recent enough.
    func answer(_ ticket: WaitingReads.Ticket, from server: HostedServer) {
        if ticket.isForLeader, server.core.role != .leader { return refuse(ticket, of: server, notLeader(server)) }
        if let look = ticket.look {
            guard !server.isLent || !ticket.needsMachine else {
                server.reads.wait(ticket, until: .zero)
                return trackTimeouts(of: server)
            }
            return look(.success((server.machine, queryContext(of: server))))
        }
        guard let link = links[ticket.link] else { return }
        if let correlation = ticket.aux {
            return serveAux(ticket.body, waits: true, of: server, self.ticket(correlation, on: link, timeout: 0))
        }
        if let contradiction = ticket.after.flatMap({ contradiction(of: $0, in: server) }) {
            // Use `invalidArgument` instead of `overwritten`, which would make the client retry although the awaited
            // entry will never be applied.
            return refuse(ticket, of: server, FlotillaError(.invalidArgument, contradiction.message))
        }
        var queries = QueryBatch.Cursor(verified: ticket.body)
        var answeredAt: LogIndex?
        if !server.mayTrap, mayRun(needing: .answer, in: server.flow, on: link) {
            let began = stopwatch()
            answerSome(&queries, of: ticket, answeredAt: &answeredAt, from: server, to: link, since: began)
            endStep(of: server, since: began)
        }
        if !queries.isEmpty { answerLater(QueryFrame(ticket, queries, on: link, answeredAt: answeredAt), from: server) }
    }

    /// Queues the queries of a frame, to be answered when event loop time, memory and the state machine are available.
    private func answerLater(_ frame: QueryFrame, from server: HostedServer) {
        let step: WaitingWork.Step =
            server.mayTrap
            ? .queries(frame)
            : .call { [unowned self] in
                answerSome(
                    &frame.queries, of: frame.ticket, answeredAt: &frame.answeredAt, from: server, to: frame.link,
                    since: stopwatch())
                return frame.queries.isEmpty
            }
        queueWork(
            step, needing: server.mayTrap ? .machine : .answer, in: server.flow, on: frame.link,
            bytes: frame.ticket.body.readableBytes
        ) { [unowned self] in
            reject(frame.queries.drainCorrelations(), server: server.uid, $0, on: frame.link)
        }
    }

    /// Returns whether the queries must be evaluated now. Otherwise, rejects or parks them.
    func mayEvaluate(
        _ queries: inout QueryBatch.Cursor, of ticket: WaitingReads.Ticket, answeredAt: LogIndex?,
        by server: HostedServer, for link: Link
    ) -> Bool {
        guard !queries.isEmpty else { return false }
        var refusal =
            ticket.isForLeader && server.core.role != .leader ? notLeader(server) : refusalOfAnswers(by: server)
        if refusal == nil { refusal = refusalForEndlessQueries(of: server) }
        if let answeredAt, answeredAt != server.applied, !link.features.allowsSeparateQueries {
            refusal = FlotillaError(.busy, "the state has changed since the first queries of the frame were answered")
        }
        if let refusal {
            reject(queries.drainCorrelations(), server: server.uid, refusal, on: link)
        } else if ticket.mayPark, park(ticket, in: server) {
            _ = queries.next()
        }
        return !queries.isEmpty
    }

    /// Answers queries of a built-in state machine until the step's time limit is reached or the connection's output
    /// buffer is full.
    private func answerSome(
        _ queries: inout QueryBatch.Cursor, of ticket: WaitingReads.Ticket, answeredAt: inout LogIndex?,
        from server: HostedServer, to link: Link, since began: UInt64
    ) {
        guard mayEvaluate(&queries, of: ticket, answeredAt: answeredAt, by: server, for: link) else { return }
        answeredAt = server.applied
        let context = queryContext(of: server)
        var timer = StepTimer(began: began)
        answer(&queries, of: ticket, at: context, from: server, to: link) { query, buffer in
            server.machine.answerFromMemory(query, entry: { server.table.entry(at: $0) }, into: &buffer)
                ? .answered : Evaluation(of: query, by: server.machine, at: context, into: &buffer)
        } isOver: {
            link.isChoked || timer.isOver(by: stopwatch)
        }
    }

    /// Sends a result or an error for each query, until `isOver` returns `true`.
    ///
    /// - Parameter evaluate: Appends the result of a query to the connection's buffer.
    @inline(__always)
    func answer(
        _ queries: inout QueryBatch.Cursor, of ticket: WaitingReads.Ticket, at context: QueryContext,
        from server: HostedServer, to link: Link, evaluate: (ByteBuffer, inout ByteBuffer) -> Evaluation,
        isOver: () -> Bool
    ) {
        var refused: [(error: FlotillaError, correlations: [UInt64])] = []
        var waiting: [WaitingEntryRead] = []
        while let (correlation, query) = queries.next() {
            var evaluation = Evaluation.answered
            writeAnswer(correlation, at: context, from: server, to: link) { buffer in
                evaluation = evaluate(query, &buffer)
                return if case .answered = evaluation { true } else { false }
            }
            switch evaluation {
            case .answered: break
            case .failed(let reason):
                let error = refusalOfQuery(by: server, because: reason)
                if refused.last?.error != error { refused.append((error, [])) }
                refused[refused.count - 1].correlations.append(correlation)
            case .needs(let pending):
                let asked = WaitingEntryRead.Query(
                    link: link.id, correlation: correlation, query: query, context: context, attempts: ticket.attempt)
                let read = WaitingEntryRead(reader: .query(asked), pending: pending)
                if !finishFromMemory(read, of: server) { waiting.append(read) }
            }
            if queries.isEmpty || isOver() { break }
        }
        markDirty(link)
        for (error, correlations) in refused { reject(correlations, server: server.uid, error, on: link) }
        fetchEntries(for: waiting, of: server)
    }

    private func refusalOfQuery(by server: HostedServer, because reason: WireError?) -> FlotillaError {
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

    /// The outcome of evaluating one query.
    enum Evaluation {
        case answered
        /// The state machine could not decode the query or threw an error. The error is `nil` if the state machine
        /// trapped.
        case failed(WireError?)
        case needs(PendingRead)

        /// Evaluates a query, and appends its result to `buffer`.
        @inline(__always)
        init(of query: ByteBuffer, by machine: HostedMachine, at context: QueryContext, into buffer: inout ByteBuffer) {
            do throws(WireError) {
                self = try machine.answer(query, at: context, into: &buffer).map(Self.needs) ?? .answered
            } catch { self = .failed(error) }
        }
    }

    /// The maximum size of a query's result in bytes. The limit allows for a value written by the largest possible
    /// command, plus additional fields.
    private static let answerBytesMax = Limits.commandBytesMax + 4_096

    /// Writes the result of one query to `link` if `write` returns `true`. Results are written individually, so that a
    /// frame can be closed before it becomes too long. A result that exceeds `answerBytesMax` is replaced with an
    /// error.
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
