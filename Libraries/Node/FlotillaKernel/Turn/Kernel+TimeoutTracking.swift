import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Which servers periodic checks look at. A node may have tens of thousands, nearly all of them idle. An idle server is
/// on no list and costs nothing.
extension Kernel {
    /// Has periodic checks look at a server as long as it `hasTimeouts`.
    ///
    /// A dirty server is tracked at the end of its turn if it has to be. So this is only needed where something begins
    /// to wait and the server does not become dirty.
    func trackTimeouts(of server: HostedServer) {
        server.isPlain = false
        guard !server.isTracked else { return }
        server.isTracked = true
        trackedServers.append(server)
    }

    /// Puts a server on the lists for periodic checks where it belongs there; called at the end of its turn.
    func updateTracking(of server: HostedServer) {
        if !server.isPlain, !server.isTracked, server.hasTimeouts { trackTimeouts(of: server) }
        if !server.isUnrecorded, server.hasUnrecordedProgress {
            server.isUnrecorded = true
            unrecordedServers.append(server)
        }
    }

    /// Takes the servers off the list that have no timeouts any more.
    func untrackServers() {
        trackedServers.removeAll { server in
            guard server.isDeleted || !server.hasTimeouts else { return false }
            server.isTracked = false
            return true
        }
    }

    // MARK: How far servers have applied

    /// Writes down how far servers have applied their logs. After a restart they apply that far at once, and issue none
    /// of those effects again.
    func recordApplied() {
        for server in unrecordedServers where !server.isDeleted { recordApplied(of: server) }
        unrecordedServers.removeAll { server in
            guard server.isDeleted || !server.hasUnrecordedProgress else { return false }
            server.isUnrecorded = false
            return true
        }
    }

    /// The record never names an entry that is not durable here.
    func recordApplied(of server: HostedServer) {
        let applied = min(server.applied, server.core.durableIndex)
        guard applied > server.recordedApplied else { return }
        server.recordedApplied = applied
        output.records.append(.lastApplied(server.uid, applied))
    }
}

extension HostedServer {
    /// Whether a request waits here that may time out, or something is under way that may fail without notice.
    var hasTimeouts: Bool {
        !transferWaiters.isEmpty || !locateWaiters.isEmpty || !applyWaiters.isEmpty || !logWaiters.isEmpty
            || !snapshotWaiters.isEmpty || !changeWaiters.isEmpty || !waitingChanges.isEmpty || reads.count > 0
            || !lowPriority.isEmpty
            || log.isTransferring || core.role == .leader && cannotServe || !comparison.open.isEmpty
            || divergence?.haltsBy != nil || nextReplacementRequest != nil || hasOpenMove && core.role == .leader
            || core.isAtGate || heldBack != nil
    }

    /// Whether the server must be visited once a second though nothing happens to it.
    var needsVisits: Bool {
        core.role == .leader || !hasMachine || machine.hasAux || !sessions.links.isEmpty || !sessions.waiters.isEmpty
            || !postponedReads.isEmpty || log.reclaiming.isInRound || snapshotRetry.fault != nil
    }

    /// Whether the server has applied more than the log of the node says.
    var hasUnrecordedProgress: Bool { applied > recordedApplied }
}
