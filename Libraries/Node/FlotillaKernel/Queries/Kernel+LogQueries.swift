import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Queries that need entries of the log. Entries that are not in memory are fetched from segments first.
extension Kernel {
    /// How often a query is evaluated before its client must ask again. Twice is nearly always enough: a third time is
    /// needed only if the entry was overwritten and removed from the log before it was read.
    private static let attemptsMax = 4

    /// Answers a query from entries in memory.
    ///
    /// - Returns: `false` if some are not there. Nothing has happened then.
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

    /// Hands entries over to whoever has asked for them.
    func finish(_ read: WaitingEntryRead, with entries: ReadEntries, of server: HostedServer) {
        switch read.reader {
        case .query(let query): finish(query, read.pending, with: entries, of: server)
        case .machine(let then, let asMember):
            var effects = Effects()
            then(entries, &effects)
            issue(effects, of: server, asMember: asMember)
        case .aux(let ticket):
            var reply = ByteBuffer()
            _ = read.pending.finish(entries, &reply)
            respond(auxReply: reply, to: ticket)
        case .request: preconditionFailure("an entry is shown with its header, which what a machine reads has not")
        }
    }

    /// Answers a query from the entries that it needs, or evaluates it again if they do not fit.
    private func finish(
        _ query: WaitingEntryRead.Query, _ pending: PendingRead, with entries: ReadEntries, of server: HostedServer
    ) {
        guard let link = links[query.link] else { return }
        markDirty(link)
        var isAnswered = false
        writeAnswer(query.correlation, at: query.context, from: server, to: link) { buffer in
            isAnswered = pending.finish(entries, &buffer)
            return isAnswered
        }
        if !isAnswered { evaluateAgain(query, of: server) }
    }

    /// Evaluates a query again, in the state as it is now.
    func evaluateAgain(_ query: WaitingEntryRead.Query, of server: HostedServer) {
        guard let link = links[query.link] else { return }
        markDirty(link)
        guard query.attempts < Self.attemptsMax else {
            let error = FlotillaError(.busy, "the entries that the query needs change faster than they can be read")
            return reject([query.correlation], server: server.uid, error, on: link)
        }
        // A snapshot may have been installed since the last time, and its state may not be readable yet.
        if let refusal = refusalOfAnswers(by: server) {
            return reject([query.correlation], server: server.uid, refusal, on: link)
        }
        var again = query
        again.attempts += 1
        again.context = queryContext(of: server)
        switch evaluate(query.query, query.correlation, at: again.context, in: server, for: link) {
        case .answered: break
        case .failed(let reason):
            reject([query.correlation], server: server.uid, refusalOfQuery(by: server, because: reason), on: link)
        case .needs(let pending):
            let read = WaitingEntryRead(reader: .query(again), pending: pending)
            if !finishFromMemory(read, of: server) { fetchEntries(for: [read], of: server) }
        }
    }

    /// Tells whoever has asked for entries why they can't be read.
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
        case .machine:
            output.events.append(.effectDropped(server.creation.id, reason: "its log can't be read: \(reason)"))
        }
    }
}
