import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Serves the requests that read a log entry, or wait until a log entry is applied.
extension Engine {
    // MARK: Awaiting entries

    /// Responds to a request once `server` has applied `entry`, or with an error if the member has halted before that
    /// entry.
    package func awaitApplied(_ entry: AppliedEntry, by server: HostedServer, _ ticket: RequestTicket) {
        if let failure = server.failure, server.applied < entry.index {
            return respond(.error(halted(server, failure)), to: ticket)
        }
        guard server.applied < entry.index else { return answerApplied(entry, by: server, ticket) }
        guard !server.applyWaiters.isFull else {
            return respond(.error(FlotillaError(.busy, "too many requests wait for entries")), to: ticket)
        }
        server.applyWaiters.insert(ticket, for: entry, sortedBy: \.index)
        trackTimeouts(of: server)
    }

    /// Responds to the waiting requests whose entry has now been applied.
    func answerApplyWaiters(of server: HostedServer) {
        for (ticket, entry) in server.applyWaiters.removePrefix(while: { $0.index <= server.applied }) {
            answerApplied(entry, by: server, ticket)
        }
    }

    private func answerApplied(_ entry: AppliedEntry, by server: HostedServer, _ ticket: RequestTicket) {
        let error = contradiction(of: entry, in: server) ?? uncertainty(about: entry, in: server)
        respond(error.map { .error($0) } ?? .done, to: ticket)
    }

    /// Returns an `overwritten` error if the entry that was applied at `entry.index` is known to have a different term
    /// than `entry.term`. Returns `nil` if the terms match, or if a mismatch cannot be proved because the entry was
    /// compacted.
    func contradiction(of entry: AppliedEntry, in server: HostedServer) -> FlotillaError? {
        guard entry.term > .zero else { return nil }
        let terms = server.core.logTerms
        let isCut = terms.term(at: entry.index) == nil
        // Terms never decrease along the log, so the term of the last compacted entry is an upper bound for all
        // compacted entries.
        let term = terms.term(at: entry.index) ?? terms.baseTerm
        guard isCut ? term < entry.term : term != entry.term else { return nil }
        return FlotillaError(
            .overwritten,
            "entry \(entry.index) of \(server.creation.clusterName) is of term \(term)\(isCut ? " at most" : ""), not "
                + "\(entry.term)")
    }

    /// Returns an `outcomeUnknown` error if `entry` was compacted and its term can no longer be verified.
    ///
    /// A compacted entry is still verified if the last compacted entry has the expected term, because the leader of
    /// that term wrote all of the term's earlier entries.
    private func uncertainty(about entry: AppliedEntry, in server: HostedServer) -> FlotillaError? {
        let terms = server.core.logTerms
        guard entry.term > .zero, terms.term(at: entry.index) == nil, terms.baseTerm != entry.term else { return nil }
        return FlotillaError(
            .outcomeUnknown,
            """
            entry \(entry.index) of \(server.creation.clusterName) was compacted into a snapshot: its term is not \
            known any more
            """)
    }

    // MARK: Reading entries

    /// Responds with the entry at `index` in the member's local log, whether or not the entry is committed.
    func readEntry(at index: LogIndex, of server: HostedServer, _ ticket: RequestTicket) {
        seal(server)
        if let entry = server.table.entry(at: index), index <= server.core.lastIndex {
            return respond(.entryRead(LogEntry(entry)), to: ticket)
        }
        guard index > .zero, index <= server.core.lastIndex, server.log.segments.lookUp(index) != nil else {
            return respond(.entryRead(nil), to: ticket)
        }
        let pending = PendingRead(indexes: [index]) { _, _ in false }
        fetchEntries(for: [WaitingEntryRead(reader: .request(ticket), pending: pending)], of: server)
    }

    /// Responds with one entry of the log, as soon as the node has the time and the memory.
    package func serveEntry(at index: LogIndex, of server: HostedServer, _ ticket: RequestTicket) {
        serve(ticket, by: server) { $0.readEntry(at: index, of: server, ticket) }
    }
}

extension LogEntry {
    /// Decodes an entry's header and body, or returns `nil` if `bytes` does not contain a complete entry.
    init?(_ bytes: ByteBuffer) {
        let header = bytes.withUnsafeReadableBytes { bytes in
            bytes.count < EntryHeader.byteCount
                ? nil : bytes.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) }
        }
        guard let header,
            let body = bytes.getSlice(
                at: bytes.readerIndex + EntryHeader.byteCount, length: Int(header.bodyLength))
        else { return nil }
        self.init(index: header.index, term: header.term, time: header.time, kind: header.kind, body: body)
    }
}
