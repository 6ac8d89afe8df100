import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Responds to clients whose commands were overwritten by another leader's entries.
extension Engine {
    /// Moves the clients of entries that are about to be truncated to `server.displaced`. Must be called before the
    /// truncation, while the entries' terms can still be read.
    func displace(_ places: [(index: LogIndex, waiter: PendingReplies.Waiter)], of server: HostedServer) {
        guard let first = places.first, let last = places.last else { return }
        let terms = terms(of: server, from: first.index, through: last.index)
        server.displaced.add(
            places.map { place in
                DisplacedReplies.Waiter(
                    index: place.index, term: terms[place.index - first.index], waiter: place.waiter)
            })
    }

    /// Returns the terms of the entries from `first` through `last`, which must be in the memory table.
    private func terms(of server: HostedServer, from first: LogIndex, through last: LogIndex) -> [Term] {
        var terms: [Term] = []
        for slice in server.table.slices(from: first, through: last) {
            slice.withUnsafeReadableBytes { bytes in
                var position = 0
                while let base = bytes.baseAddress, position + EntryHeader.byteCount <= bytes.count,
                    let header = EntryHeader.loadTrusted(from: base + position)
                {
                    terms.append(header.term)
                    position += header.entryLength
                }
            }
        }
        precondition(terms.count == (last - first) + 1, "\(terms.count) entries from \(first) through \(last)")
        return terms
    }

    /// Responds to each client whose command was overwritten, once an entry is committed at the command's index and so
    /// can no longer change.
    func answerDisplaced(of server: HostedServer) {
        for displaced in server.displaced.remove(through: server.core.commitIndex) {
            // The term is `nil` if the entry has been compacted into a snapshot.
            let term = server.core.logTerms.term(at: displaced.index)
            let error =
                term == nil || term == displaced.term
                ? FlotillaError(
                    .outcomeUnknown,
                    "the command was overwritten on this member, but may be committed: its outcome is not known")
                : FlotillaError(
                    .overwritten,
                    "another leader's entry was committed at this command's index; the command is never applied",
                    leader: server.name(of: server.core.leader))
            reject([displaced.waiter], by: server, error)
        }
    }

    /// Rejects the uncommitted commands of a removed member, which will never learn their outcomes, and the queries
    /// that are waiting for entries.
    func rejectAllCommands(of server: HostedServer) {
        let waiters =
            server.pending.drain(from: server.core.commitIndex.next) + server.displaced.drain().map(\.waiter)
        let error = FlotillaError(.outcomeUnknown, "\(server.creation.id) was removed from its cluster")
        reject(waiters, by: server, error)
        refuseWaitingQueries(ofRemoved: server)
    }
}
