import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Completes queries whose results need entries of the Raft log. Entries that are not in memory are read from segments
/// first.
extension Engine {
    /// The maximum number of times that a query is evaluated before it fails with `busy`. Two evaluations are nearly
    /// always enough. A third is needed only if the value was overwritten and its entry was compacted before the entry
    /// could be read.
    private static let attemptsMax = 4

    /// Completes `read` if all the entries that it needs are in memory.
    ///
    /// - Returns: `false` if any entry is not in memory, in which case the call has no effect.
    func finishFromMemory(_ read: WaitingEntryRead, of server: HostedServer) -> Bool {
        var entries: [ByteBuffer?] = []
        entries.reserveCapacity(read.pending.indexes.count)
        for index in read.pending.indexes {
            guard let entry = server.table.entry(at: index) else { return false }
            entries.append(entry)
        }
        finish(read, with: ReadEntries(of: read.pending.indexes, entries: entries), of: server)
        return true
    }

    /// Delivers the log entries to the query, state machine or auxiliary state that requested them.
    func finish(_ read: WaitingEntryRead, with entries: ReadEntries, of server: HostedServer) {
        switch read.reader {
        case .query(let query): finish(query, read.pending, with: entries, of: server)
        case .machine(let reading, let ticket):
            server.monitors.readOrder.finish(ticket, with: (reading, entries))
            releaseFinishedReads(of: server)
        case .aux(let ticket):
            var reply = ByteBuffer()
            _ = server.call(.logRead) { _ in read.pending.finish(entries, &reply) }
            respond(auxReply: reply, to: ticket)
        case .request: preconditionFailure("an entry is shown with its header, which what a machine reads has not")
        }
    }

    /// Answers a query from the log entries that it requested, or evaluates the query again if the state machine cannot
    /// build the result from those entries.
    private func finish(
        _ query: WaitingEntryRead.Query, _ pending: PendingRead, with entries: ReadEntries, of server: HostedServer
    ) {
        guard let link = links[query.link] else { return }
        markDirty(link)
        var isAnswered = false
        if server.mayTrap {
            var bytes = ByteBuffer()
            guard isolate(.query, of: server.uid, askedOn: { link }, { isAnswered = pending.finish(entries, &bytes) })
            else {
                output.events.append(.trapCaught(server.creation.id))
                return reject([query.correlation], server: server.uid, trapped(server, on: "query"), on: link)
            }
            writeAnswer(query.correlation, at: query.context, from: server, to: link) { buffer in
                buffer.writeImmutableBuffer(bytes)
                return isAnswered
            }
        } else {
            writeAnswer(query.correlation, at: query.context, from: server, to: link) { buffer in
                isAnswered = pending.finish(entries, &buffer)
                return isAnswered
            }
        }
        if !isAnswered { evaluateAgain(query, of: server) }
    }

    /// Evaluates a query again against the current state, or rejects the query after `attemptsMax` evaluations.
    func evaluateAgain(_ query: WaitingEntryRead.Query, of server: HostedServer) {
        guard let link = links[query.link] else { return }
        guard query.attempts < Self.attemptsMax else {
            let error = FlotillaError(.busy, "the entries that the query needs change faster than they can be read")
            return reject([query.correlation], server: server.uid, error, on: link)
        }
        let body = QueryBatch.body(of: query.query, correlation: query.correlation)
        answer(WaitingReads.Ticket(link: link.id, body: body, deadline: now, attempt: query.attempts + 1), from: server)
    }

    /// Reports to the client that requested log entries why the entries cannot be read. If the state machine requested
    /// the entries, the failure is logged instead.
    func refuse(_ read: WaitingEntryRead, of server: HostedServer, _ reason: String, _ code: FlotillaError.Code) {
        switch read.reader {
        case .query(let query):
            guard let link = links[query.link] else { return }
            let refusal = FlotillaError(code, "the query failed: \(reason)")
            reject([query.correlation], server: server.uid, refusal, on: link)
        case .request(let ticket):
            respond(.error(FlotillaError(code, "the entry can't be read: \(reason)")), to: ticket)
        case .aux(let ticket):
            let text = "the command was carried out, but its reply needs entries that can't be read: \(reason)"
            respond(.error(FlotillaError(.replyGone, text)), to: ticket)
        case .machine(_, let ticket):
            output.events.append(.effectDropped(server.creation.id, reason: "its log can't be read: \(reason)"))
            server.monitors.readOrder.abandon(ticket)
            releaseFinishedReads(of: server)
        }
    }
}
