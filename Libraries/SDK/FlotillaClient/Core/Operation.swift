import FlotillaWire
import NIOCore

/// The kinds of operations on a state machine. A frame holds operations of only one kind, so each kind has its own
/// queue.
@usableFromInline
enum OperationKind: Int, Sendable, CaseIterable {
    case command = 0
    case lowCommand
    case consistentQuery
    case leaderQuery
    case localQuery

    @usableFromInline
    init(_ priority: CommandPriority) {
        switch priority {
        case .normal: self = .command
        case .low: self = .lowCommand
        }
    }

    @usableFromInline
    init(_ consistency: QueryConsistency) {
        switch consistency {
        case .consistent: self = .consistentQuery
        case .leader: self = .leaderQuery
        case .local: self = .localQuery
        }
    }

    /// The consistency of a query; `nil` for a command.
    var consistency: QueryConsistency? {
        switch self {
        case .command, .lowCommand: nil
        case .consistentQuery: .consistent
        case .leaderQuery: .leader
        case .localQuery: .local
        }
    }

    /// The priority of a command.
    var priority: CommandPriority { self == .lowCommand ? .low : .normal }

    /// Whether only the leader answers it.
    var isForLeader: Bool { self != .localQuery }
    /// Whether it is a query, which can be repeated without harm.
    var isQuery: Bool { consistency != nil }
    /// The offset of the correlation in an item of a frame.
    var correlationOffset: Int { isQuery ? 0 : 8 }
    /// The length of the fields before the state machine's bytes in an item of a frame.
    var itemByteCount: Int { isQuery ? 12 : CommandBatch.itemByteCount }
}

/// The answer to an operation, not decoded yet.
package struct RawResult: Sendable {
    package var reply: ByteBuffer
    package var index: LogIndex
    package var term: Term
    var server: ServerUID
    package var leader: ServerID?
}

/// Waits for one command or query. It is a class, so that a slot needs only one pointer for it.
final class Caller: Sendable {
    typealias Complete = @Sendable (Result<RawResult, any Error>) -> Void

    /// Must be called exactly once.
    let resume: Complete

    init(_ resume: @escaping Complete) { self.resume = resume }
}

/// The receiver of an operation's result.
enum Sink: Sendable {
    /// A task. The operation's correlation is a number by which the task can cancel it.
    case caller(Caller)
    /// The pipeline with this number.
    case pipeline(Int)

    /// Drops the result: no pipeline has this number.
    static var nobody: Sink { .pipeline(0) }
}

/// A cluster, and which of the connections to each node is used.
struct RouteKey: Hashable, Sendable {
    var cluster: ClusterName
    var lane: Int
    /// The state machine that the cluster must have; `nil` where the caller answers for that.
    var machine: String?
    /// The node whose member answers local queries; `nil` for any.
    var node: NodeName?
    /// The identity that the cluster must have; `nil` for whichever has the name.
    var identity: ClusterID?
}
