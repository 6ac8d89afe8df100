import FlotillaMachine
import FlotillaWire

/// The clients that wait for late replies of a leader's machine, by the indexes of their commands.
struct LateReplies {
    private struct Wait {
        var waiters: [PendingReplies.Waiter] = []
        /// Whether the command belongs to a session. The session knows whether its client still waits.
        var isOfSession: Bool
    }

    private var waits: [LogIndex: Wait] = [:]
    /// The sessions' count of ends and abandoned replies when `removeAbandoned` last looked.
    private var changesSeen: UInt64 = 0

    var isEmpty: Bool { waits.isEmpty }

    mutating func append(_ waiter: PendingReplies.Waiter, to index: LogIndex, isOfSession: Bool) {
        waits[index, default: Wait(isOfSession: isOfSession)].waiters.append(waiter)
    }

    /// Removes and returns the clients that wait for the reply to one command.
    mutating func remove(_ index: LogIndex) -> [PendingReplies.Waiter] {
        waits.removeValue(forKey: index)?.waiters ?? []
    }

    /// Forgets the clients for which the closure is true.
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

    /// Removes and returns the clients that have given up, or whose sessions have ended.
    mutating func removeAbandoned(by sessions: SessionTable) -> [PendingReplies.Waiter] {
        let changes = sessions.ends &+ sessions.abandonedReplies
        guard changes != changesSeen else { return [] }
        changesSeen = changes
        let gone = waits.filter { $0.value.isOfSession && !sessions.isAwaited($0.key) }.keys.sorted()
        return gone.flatMap { remove($0) }
    }
}
