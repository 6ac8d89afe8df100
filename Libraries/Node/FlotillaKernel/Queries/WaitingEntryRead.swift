import FlotillaMachine
import FlotillaWire
import NIOCore

/// A query, machine or request that waits for entries of the log.
struct WaitingEntryRead {
    /// A query. It is evaluated again if the entries do not fit its state.
    struct Query {
        var link: LinkID
        var correlation: UInt64
        var query: ByteBuffer
        /// The state in which it was last evaluated.
        var context: QueryContext
        /// How often it was evaluated.
        var attempts = 1
    }

    /// Who needs the entries.
    enum Reader {
        case query(Query)
        /// A machine, which may issue effects when it gets them.
        ///
        /// - Parameter asMember: whether it reads as the member on a certain node, and not as the leader.
        case machine(@Sendable (ReadEntries, inout Effects) -> Void, asMember: Bool)
        /// A client that waits for the reply of an aux state.
        case aux(RequestTicket)
        /// A client that wants to see an entry.
        case request(RequestTicket)
    }

    var reader: Reader
    var pending: PendingRead
    /// The entries that were in memory when the others were requested, and which of the indexes those are.
    var entries: [ByteBuffer?] = []
    var isInMemory: [Bool] = []

    /// The connection of the client that waits; `nil` for a machine.
    var link: LinkID? {
        switch reader {
        case .query(let query): query.link
        case .aux(let ticket), .request(let ticket): ticket.link
        case .machine: nil
        }
    }

    /// About how much memory it holds while it waits. A machine mostly keeps a key for each entry.
    var estimatedBytes: Int {
        let query = if case .query(let query) = reader { query.query.readableBytes } else { 0 }
        return AnswerBudget.requestBytes + query + 64 * pending.indexes.count
    }

    var isOfQuery: Bool { if case .query = reader { true } else { false } }

    /// The same read from the beginning.
    var again: WaitingEntryRead { WaitingEntryRead(reader: reader, pending: pending) }
}
