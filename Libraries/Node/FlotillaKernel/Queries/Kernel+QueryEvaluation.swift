import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Evaluates the queries of a frame against a state machine, split into time-limited steps.
extension Kernel {
    /// Answers the queries in `ticket`. The member's state must be recent enough for the queries. Evaluation may be
    /// deferred, because any later state is also recent enough.
    func answer(_ ticket: WaitingReads.Ticket, from server: HostedServer) {
        if ticket.isForLeader, server.core.role != .leader { return refuse(ticket, of: server, notLeader(server)) }
        if let look = ticket.look { return look(.success((server.machine, queryContext(of: server)))) }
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
        var state: LogIndex?
        if mayRun(needing: .answer, in: server.flow, on: link) {
            let began = stopwatch()
            state = server.applied
            answerSome(&queries, of: ticket, from: server, to: link, since: began)
            endStep(of: server, since: began)
        }
        if !queries.isEmpty { answerLater(queries, after: state, of: ticket, from: server, to: link) }
    }

    /// Queues the remaining queries of a frame, to be answered when event loop time and memory are available.
    ///
    /// - Parameter state: The applied index at which the frame's earlier queries were answered, or `nil` if none were
    ///   answered.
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

    /// Answers queries until the step's time limit is reached or the connection's output buffer is full.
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
        var spare = spareAnswers(to: queries, at: context, of: server, askedOn: link, timer)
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

    func write(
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

    /// The outcome of evaluating one query.
    enum Evaluation {
        case answered
        /// The state machine could not decode the query or threw an error. The error is `nil` if the state machine
        /// trapped.
        case failed(WireError?)
        case needs(PendingRead)
    }

    /// Evaluates one query and writes the result to `link`, unless the query fails or the state machine first needs log
    /// entries.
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
