import FlotillaMachine
import FlotillaWire
import NIOCore

/// A read of Raft log entries for which a query, a state machine or a client's request is waiting.
struct WaitingEntryRead {
    /// A query whose result needs log entries. The query is evaluated again if the state machine cannot build the
    /// result from the entries that were read.
    struct Query {
        var link: LinkID
        var correlation: UInt64
        var query: ByteBuffer
        /// The applied index, term and state machine version at which the query was last evaluated.
        var context: QueryContext
        /// The number of times that the query has been evaluated.
        var attempts = 1
    }

    /// The recipient of the log entries.
    enum Reader {
        case query(Query)
        /// The state machine, whose closure receives the entries and may request effects.
        ///
        /// - Parameter ticket: The read's place in the member's `ReadOrder`.
        case machine(Effect.LogReading, ticket: Int)
        /// A client that waits for a reply from the member's auxiliary state.
        case aux(RequestTicket)
        /// A client that has asked to read one log entry.
        case request(RequestTicket)
    }

    var reader: Reader
    var pending: PendingRead
    /// The requested entries that were in memory when the disk read began. `isInMemory` says for each requested index
    /// whether the entry was in memory.
    var entries: [ByteBuffer?] = []
    var isInMemory: [Bool] = []

    /// The connection of the waiting client, or `nil` if the state machine requested the read.
    var link: LinkID? {
        switch reader {
        case .query(let query): query.link
        case .aux(let ticket), .request(let ticket): ticket.link
        case .machine: nil
        }
    }

    /// The approximate memory that the read uses while it waits, in bytes. The estimate assumes that the state machine
    /// keeps one key for each requested entry.
    var estimatedBytes: Int {
        let query = if case .query(let query) = reader { query.query.readableBytes } else { 0 }
        return AnswerBudget.requestBytes + query + 64 * pending.indexes.count
    }

    var isOfQuery: Bool { if case .query = reader { true } else { false } }

    /// A copy of this read without the entries collected so far, for retrying the read.
    var again: WaitingEntryRead { WaitingEntryRead(reader: reader, pending: pending) }
}
