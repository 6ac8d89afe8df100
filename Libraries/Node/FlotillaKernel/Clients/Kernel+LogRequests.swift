import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Requests that read or await log entries.
extension Kernel {
    // MARK: Awaiting entries

    /// Answers a request once the server has applied an entry.
    func awaitApplied(_ entry: AppliedEntry, by server: HostedServer, _ ticket: RequestTicket) {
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

    /// Answers the requests whose entry is applied.
    func answerApplyWaiters(of server: HostedServer) {
        for (ticket, entry) in server.applyWaiters.removePrefix(while: { $0.index <= server.applied }) {
            answerApplied(entry, by: server, ticket)
        }
    }

    private func answerApplied(_ entry: AppliedEntry, by server: HostedServer, _ ticket: RequestTicket) {
        let error = contradiction(of: entry, in: server) ?? uncertainty(about: entry, in: server)
        respond(error.map { .error($0) } ?? .done, to: ticket)
    }

    /// Why an applied entry is not the one that is meant; `nil` if it is, or if that is not known any more.
    func contradiction(of entry: AppliedEntry, in server: HostedServer) -> FlotillaError? {
        guard entry.term > .zero else { return nil }
        let terms = server.core.logTerms
        let isCut = terms.term(at: entry.index) == nil
        // Terms never fall, so no entry that was compacted has a later term than the last of them.
        let term = terms.term(at: entry.index) ?? terms.baseTerm
        guard isCut ? term < entry.term : term != entry.term else { return nil }
        return FlotillaError(
            .overwritten,
            "entry \(entry.index) of \(server.creation.clusterName) is of term \(term)\(isCut ? " at most" : ""), not "
                + "\(entry.term)")
    }

    /// Why it is not known whether a compacted entry is the one that is meant. It is if the last compacted entry has
    /// the same term: the leader of that term has written all of the term's entries before it.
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

    /// Reads an entry of a server's own log, committed or not.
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
}

extension LogEntry {
    /// Decodes an entry, header and body; `nil` if the bytes are none.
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
