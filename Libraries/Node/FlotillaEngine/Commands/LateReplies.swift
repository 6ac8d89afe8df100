import FlotillaMachine
import FlotillaWire

/// The clients that are waiting for deferred replies from a leader's state machine, keyed by the log indexes of their
/// commands.
struct LateReplies {
    private struct Wait {
        var waiters: [PendingReplies.Waiter] = []
        /// Whether the command belongs to a session. If so, the session table records whether the client is still
        /// waiting for the reply.
        var isOfSession: Bool
    }

    private var waits: [LogIndex: Wait] = [:]
    /// The total number of ended sessions and abandoned replies at the last call of `removeAbandoned(by:)`. An
    /// unchanged total lets that method skip its scan.
    private var changesSeen: UInt64 = 0

    var isEmpty: Bool { waits.isEmpty }

    mutating func append(_ waiter: PendingReplies.Waiter, to index: LogIndex, isOfSession: Bool) {
        waits[index, default: Wait(isOfSession: isOfSession)].waiters.append(waiter)
    }

    /// Removes and returns the clients that wait for the reply to one command.
    mutating func remove(_ index: LogIndex) -> [PendingReplies.Waiter] {
        waits.removeValue(forKey: index)?.waiters ?? []
    }

    /// Removes the waiting clients for which `isGone` returns `true`, without replying to them.
    mutating func forget(_ isGone: (PendingReplies.Waiter) -> Bool) {
        guard waits.values.contains(where: { $0.waiters.contains(where: isGone) }) else { return }
        waits = waits.compactMapValues { wait in
            var wait = wait
            wait.waiters.removeAll(where: isGone)
            return wait.waiters.isEmpty ? nil : wait
        }
    }

    /// Removes and returns all clients, in the order of the log.
    mutating func drain() -> [PendingReplies.Waiter] {
        defer { waits = [:] }
        return waits.sorted { $0.key < $1.key }.flatMap(\.value.waiters)
    }

    /// Removes and returns the clients that have abandoned their reply, or whose session has expired or was closed.
    mutating func removeAbandoned(by sessions: SessionTable) -> [PendingReplies.Waiter] {
        let changes = sessions.ends &+ sessions.abandonedReplies
        guard changes != changesSeen else { return [] }
        changesSeen = changes
        let gone = waits.filter { $0.value.isOfSession && !sessions.isAwaited($0.key) }.keys.sorted()
        return gone.flatMap { remove($0) }
    }
}
