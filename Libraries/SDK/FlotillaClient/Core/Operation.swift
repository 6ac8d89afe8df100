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

    /// Whether operations of this kind must be sent to the leader.
    var isForLeader: Bool { self != .localQuery }
    /// Whether operations of this kind are queries, which are safe to resend.
    var isQuery: Bool { consistency != nil }
    /// The byte offset of the correlation number within an encoded operation.
    var correlationOffset: Int { isQuery ? 0 : 8 }
    /// The number of header bytes that precede the payload of an encoded operation in a frame.
    var itemByteCount: Int { isQuery ? 12 : CommandBatch.itemByteCount }
}

/// The result of a command or query, with the state machine's reply still encoded.
@usableFromInline
package struct RawResult: Sendable {
    @usableFromInline package var reply: ByteBuffer
    @usableFromInline package var index: LogIndex
    @usableFromInline package var term: Term
    @usableFromInline var server: ServerUID
    @usableFromInline package var leader: ServerID?
}

/// The task or the callback that waits for one command or query.
enum Caller: Sendable {
    typealias Complete = @Sendable (Result<RawResult, any Error>) -> Void

    /// Wraps a closure, so that a `Slot` stores only one pointer.
    final class Callback: Sendable {
        let complete: Complete

        init(_ complete: @escaping Complete) { self.complete = complete }
    }

    case task(UnsafeContinuation<RawResult, any Error>)
    case callback(Callback)

    /// Delivers the operation's result to the caller. Must be called exactly once.
    func resume(_ result: consuming Result<RawResult, any Error>) {
        switch self {
        case .task(let continuation): continuation.resume(with: result)
        case .callback(let callback): callback.complete(result)
        }
    }
}

/// The receiver of an operation's result.
enum Sink: Sendable {
    /// A waiting task or callback. The operation's correlation number is the ticket with which the caller can cancel
    /// the operation.
    case caller(Caller)
    /// The pipeline with this number.
    case pipeline(Int)

    /// A sink that discards the result, because no pipeline has the number 0.
    static var nobody: Sink { .pipeline(0) }
}

/// Identifies a route for operations: the cluster, the index of the connection to each node (`lane`), and optional
/// constraints.
struct RouteKey: Hashable, Sendable {
    var cluster: ClusterName
    var lane: Int
    /// The name of the state machine that the cluster must run, or `nil` to skip the check.
    var machine: String?
    /// The node whose member must run local queries, or `nil` for any member.
    var node: NodeName?
    /// The ID that the cluster must have, or `nil` for any cluster with the name.
    var identity: ClusterID?
}
