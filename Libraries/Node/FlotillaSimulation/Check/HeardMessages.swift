import FlotillaMachine
import FlotillaWire
import NIOCore

/// Checks the notices that the `AppendList` state machine sends to a client's sessions. Each leader must send at most
/// one notice for each command, in log order, and only for commands that the client sent and that were committed.
struct HeardMessages {
    private struct Source: Hashable {
        var server: ServerUID
        var session: SessionID
    }

    private struct Sent {
        var cluster: ClusterID
        /// The command's log index, or `nil` until a notice has reported the index.
        var place: LogIndex?
    }

    private var commands: [UInt64: Sent] = [:]
    /// For each node, the log index in the last notice that each member sent to each session on the current connection.
    private var last: [Int: [Source: LogIndex]] = [:]

    /// Records that the client has sent a command with this element to a cluster, in a session.
    mutating func sent(_ element: UInt64, to cluster: ClusterID) { commands[element] = Sent(cluster: cluster) }

    /// Resets the ordering check when the client opens a new connection to a node, because a restarted node may repeat
    /// earlier notices.
    mutating func connected(to node: Int) { last[node] = nil }

    /// Records and checks the messages that a member has sent to a session.
    ///
    /// - Parameter committed: Returns the last index that is known to be committed in a cluster.
    /// - Returns: The number of messages.
    mutating func hear(
        _ told: SessionEvents, from node: Int, committed: (ClusterID) -> LogIndex
    ) throws -> Int {
        let source = Source(server: told.server, session: told.session)
        var count = 0
        for case .message(let bytes, _) in told.events {
            let notice = try AppendList.Notice(wholePiece: bytes)
            count += 1
            guard let command = commands[notice.element] else {
                throw Violation(.client, "session \(told.session) is told of \(notice.element), which it never sent")
            }
            guard notice.place <= committed(command.cluster) else {
                throw Violation(.client, "a client is told of entry \(notice.place), which is not committed")
            }
            if let place = command.place, place != notice.place {
                throw Violation(.client, "\(notice.element) was applied at \(place) and at \(notice.place)")
            }
            if let before = last[node]?[source], notice.place <= before {
                throw Violation(.client, "session \(told.session) is told of entry \(notice.place) after \(before)")
            }
            commands[notice.element]?.place = notice.place
            last[node, default: [:]][source] = notice.place
        }
        return count
    }
}
