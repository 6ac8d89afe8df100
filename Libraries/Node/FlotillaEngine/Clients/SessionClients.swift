import FlotillaConsensus
import FlotillaWire

/// A member's local information about the clients of its cluster's sessions. This information is not replicated, so a
/// new leader starts without it and grants every session a full lease.
struct SessionClients {
    /// The requests to open a session, each waiting for its `sessionRegister` entry to be applied.
    var waiters = WaitList<(index: LogIndex, term: Term)>()
    /// When this member last heard from each session's client.
    var lastSeen: [UInt64: Instant] = [:]
    /// The sessions for which this leader has appended a `sessionExpire` entry.
    var ending: Set<UInt64> = []
    /// The connection that each session's client used most recently.
    var links: [UInt64: LinkID] = [:]
    /// The keep-alives for sessions that the state machine does not know yet, because it is still applying earlier
    /// entries.
    var earlyKeepAlives: [UInt64: EarlyKeepAlive] = [:]
    /// The events that a leader has queued for sessions whose clients are not connected to it.
    var queuedEvents: [UInt64: [SessionEvents.Event]] = [:]
    /// The sessions for which events were dropped, typically because the client was not connected to this follower.
    var missed: Set<UInt64> = []

    /// Clears the state that is valid for only one term. Called when the leader or its term changes.
    mutating func beginTerm() {
        lastSeen.removeAll()
        queuedEvents.removeAll()
        ending.removeAll()
    }

    /// Removes the information about sessions that have expired or were closed.
    ///
    /// - Parameters:
    ///   - ids: the sessions that exist.
    ///   - applied: the last entry that the state machine has applied. Sessions with higher IDs may still be opened by
    ///     later entries.
    mutating func removeAll(except ids: [UInt64], through applied: LogIndex) {
        guard lastSeen.count > ids.count || links.count > ids.count || missed.count > ids.count || !ending.isEmpty
        else { return }
        let living = Set(ids)
        lastSeen = lastSeen.filter { living.contains($0.key) }
        links = links.filter { living.contains($0.key) }
        queuedEvents = queuedEvents.filter { living.contains($0.key) }
        ending = ending.filter { living.contains($0) || $0 > applied.rawValue }
        missed.formIntersection(living)
    }
}

/// A keep-alive that arrived before this member had applied the entry that opens the session.
struct EarlyKeepAlive {
    var link: LinkID
    var at: Instant
}
