import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// A server is *plain* while it only takes, replicates and applies commands: no other request waits, and no timer,
/// snapshot or change of members needs attention. Most servers are plain most of the time. The kernel then skips the
/// checks for such work, whose data would mostly have to be fetched from memory.
///
/// A change of any property that `hasOtherWork` reads clears `HostedServer.isPlain`. The end of the server's turn sets
/// it again. Builds with assertions check that no plain server has other work.
extension Kernel {
    /// Called at the end of a server's turn.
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
            || server.cannotServe || server.machine.hasAux || !server.segmentReads.replay.isEmpty
            || !server.segmentReads.fetched.isEmpty || isSnapshotWanted(of: server) || server.hasEntriesToRelease
    }
}

extension HostedServer {
    /// Whether a request waits that has no timeout, or none that `hasTimeouts` covers. Commands that wait for their
    /// entries don't count.
    fileprivate var hasWaitingRequests: Bool {
        !delayed.isEmpty || !displaced.isEmpty || !lateReplies.isEmpty || !sessions.waiters.isEmpty
            || !sessions.earlyKeepAlives.isEmpty
    }

    /// Whether it is stopped, or its members or its machine's version are about to change.
    fileprivate var isInTransition: Bool {
        isStopped || isVersionUndecided || hasOpenMove || isShrinkPending || !lostMembers.isEmpty || !leftBehind.isEmpty
            || core.isGated
    }
}
