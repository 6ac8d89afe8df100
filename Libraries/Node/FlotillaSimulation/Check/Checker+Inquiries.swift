import FlotillaWire
import NIOCore

/// A request that `RequestFuzzer` has sent to a member, with the state that is needed to check the response.
struct Inquiry {
    var request: ClientRequest
    var cluster: ClusterID
    var server: ServerUID
    /// The index of the last command that was acknowledged to any client when the request was sent.
    var acknowledged: LogIndex
    /// The member's term when the request was sent.
    var term: Term
}

/// Checks the responses of nodes against the checker's own record of each cluster's history.
extension Checker {
    /// Returns a description of how `response` contradicts the checker's record, or `nil` if the response is consistent
    /// with the record.
    func contradiction(of response: ClientResponse, to inquiry: Inquiry) -> String? {
        switch (inquiry.request, response) {
        case (.awaitApplied(_, let entry, _), .done):
            let line = committed(at: entry.index, of: inquiry.cluster)
            if line == nil { return "nobody has committed that entry" }
            // Accept the successful `awaitApplied` response if no log ever contained the awaited entry. A member that
            // has compacted its log cannot detect that the entry never existed.
            guard hasSeen(entry.index, entry.term, of: inquiry.cluster) else { return nil }
            return line?.term != entry.term ? "an entry of another term stands there" : nil
        case (.awaitApplied(_, let entry, _), .error(let error)) where error.code == .overwritten:
            return committed(at: entry.index, of: inquiry.cluster)?.term == entry.term ? "\(error)" : nil
        case (.readEntry, .entryRead(let entry?)): return contradiction(of: entry, in: inquiry.cluster)
        case (.archive(.readLog(_, let index, _)), .archive(.log(let read))):
            return contradiction(of: read, from: index, in: inquiry.cluster)
        case (.auxCommand(_, _, .askConsistently), .auxReply(let reply)):
            let applied: UInt64? = reply.getInteger(at: reply.readerIndex, endianness: .little)
            return applied.map { $0 < inquiry.acknowledged.rawValue } ?? true
                ? "it has applied \(applied ?? 0), and \(inquiry.acknowledged) was acknowledged" : nil
        case (.transferLeadership(_, let node, _), .done):
            return hasLed(on: node, after: inquiry.term, of: inquiry.cluster)
                ? nil : "no member there has led since then"
        case (.archive, .error), (.readEntry, .error): return nil  // A disk read may have failed, so accept errors.
        case (_, .error(let error)): return error.code == .internalError ? "\(error)" : nil
        default: return nil
        }
    }

    /// Checks an entry that a member has returned. The entry need not be committed, but if it has the same term as the
    /// committed entry at its index, the two must be identical.
    private func contradiction(of entry: LogEntry, in cluster: ClusterID) -> String? {
        let checksum = entry.body.withUnsafeReadableBytes { Checksum.crc32c($0) }
        guard let line = committed(at: entry.index, of: cluster), line.term == entry.term,
            line.checksum != checksum ^ UInt32(entry.kind.rawValue) << 24
        else { return nil }
        return "another entry was committed there"
    }

    private func contradiction(of read: LogRead, from index: LogIndex, in cluster: ClusterID) -> String? {
        var next = index
        for line in LogLine.read(read.entries) {
            guard let committed = committed(at: next, of: cluster) else { return "nobody has committed entry \(next)" }
            guard committed.term == line.term, committed.checksum == line.checksum else {
                return "another entry was committed at \(next)"
            }
            next = next.next
        }
        return read.committed > lastCommitted(of: cluster) ? "nobody has committed entry \(read.committed)" : nil
    }
}
