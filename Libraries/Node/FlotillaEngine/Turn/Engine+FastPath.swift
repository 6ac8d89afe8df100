import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Maintains the fast path for *plain* members. A member is plain while it only accepts, replicates and applies
/// commands: no other request is waiting, and no timer, snapshot or membership change needs attention. Most members are
/// plain most of the time. For a plain member, the engine skips the checks for other work, which would mostly cause CPU
/// cache misses.
///
/// Changing any property that `hasOtherWork` reads clears `HostedServer.isPlain`, and the end of the member's turn sets
/// the flag again if possible. Builds with assertions check that no plain member has other work.
extension Engine {
    /// Puts `server` on the fast path if the member has no work other than commands. Called at the end of the member's
    /// turn.
    func updatePlainness(of server: HostedServer) {
        assert(!server.isPlain || isRightlyPlain(server), "\(server.creation.id) is plain, and has other work")
        guard !server.isPlain, !hasOtherWork(server) else { return }
        server.snapshotDistance = snapshotDistance(of: server)
        server.isPlain = true
    }

    private func isRightlyPlain(_ server: HostedServer) -> Bool {
        server.isPlain = false
        defer { server.isPlain = true }
        return !hasOtherWork(server) && server.snapshotDistance == snapshotDistance(of: server)
    }

    private func hasOtherWork(_ server: HostedServer) -> Bool {
        server.hasWaitingRequests || server.hasTimeouts || server.monitors.hasWork || server.isInTransition
            || server.cannotServe || server.isLent || server.machine.hasAux || !server.segmentReads.replay.isEmpty
            || !server.segmentReads.fetched.isEmpty || isSnapshotWanted(of: server) || server.hasEntriesToRelease
            || delegate.pendingWork(of: server) != .none
    }
}

extension HostedServer {
    /// Whether the member has a waiting request that `hasTimeouts` does not cover. Commands that only wait for their
    /// entries to be applied are not included.
    fileprivate var hasWaitingRequests: Bool {
        !delayed.isEmpty || !displaced.isEmpty || !lateReplies.isEmpty || !sessions.waiters.isEmpty
            || !sessions.earlyKeepAlives.isEmpty
    }

    /// Whether the member is stopped, is waiting for the check that must precede its first election (see `checkGate`),
    /// or expects a change of its cluster's membership or state machine version.
    fileprivate var isInTransition: Bool {
        isStopped || isVersionUndecided || hasOpenMove
            || core.isGated
    }
}
