import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Maintains the lists of members that the periodic checks visit. A node may have tens of thousands of members, nearly
/// all of them idle. An idle member is on no list, so the checks spend no time on it.
extension Engine {
    /// Makes the periodic checks visit `server` for as long as `server.hasTimeouts` is `true`.
    ///
    /// A dirty member is tracked automatically at the end of its turn. This call is therefore needed only when a
    /// request starts to wait and the member is not marked dirty.
    package func trackTimeouts(of server: HostedServer) {
        server.isPlain = false
        guard !server.isTracked else { return }
        server.isTracked = true
        trackedServers.append(server)
    }

    /// Adds `server` to `trackedServers` and `unrecordedServers` if the member needs the corresponding periodic checks.
    /// Called at the end of the member's turn.
    func updateTracking(of server: HostedServer) {
        if !server.isPlain, !server.isTracked, needsTracking(server) { trackTimeouts(of: server) }
        if !server.isUnrecorded, server.hasUnrecordedProgress {
            server.isUnrecorded = true
            unrecordedServers.append(server)
        }
    }

    /// Removes the members that are deleted or have no more timeouts from `trackedServers`.
    func untrackServers() {
        trackedServers.removeAll { server in
            guard server.isObsolete || !needsTracking(server) else { return false }
            server.isTracked = false
            return true
        }
    }

    // MARK: Recording applied indexes

    /// Records the members' applied indexes in the write-ahead log. After a restart, each member immediately applies
    /// its log through the recorded index, without executing the effects of those entries again.
    func recordApplied() {
        for server in unrecordedServers where !server.isObsolete { recordApplied(of: server) }
        unrecordedServers.removeAll { server in
            guard server.isObsolete || !server.hasUnrecordedProgress else { return false }
            server.isUnrecorded = false
            return true
        }
    }

    /// Records the applied index of `server` in the write-ahead log. The recorded index never exceeds the member's
    /// durable index.
    func recordApplied(of server: HostedServer) {
        let applied = min(server.applied, server.core.durableIndex)
        guard applied > server.recordedApplied else { return }
        server.recordedApplied = applied
        output.records.append(.lastApplied(server.uid, applied))
    }

    package func expireTransferAndSnapshotRequests(of server: HostedServer) {
        let untransferred = FlotillaError(.timeout, "the leadership transfer has not finished in time")
        respond(.error(untransferred), to: server.transferWaiters.removeExpired(at: now))
        let unsaved = FlotillaError(.timeout, "the snapshot has not become durable in time")
        respond(.error(unsaved), to: server.snapshotWaiters.removeExpired(at: now))
    }

    package func expireApplyWaiters(of server: HostedServer) {
        for (ticket, entry) in server.applyWaiters.removeExpired(at: now) {
            let reason = "\(server.creation.id) has not applied entry \(entry.index) in time"
            respond(.error(FlotillaError(.timeout, reason)), to: ticket)
        }
    }

    private func needsTracking(_ server: HostedServer) -> Bool {
        server.hasTimeouts || delegate.pendingWork(of: server) == .timeouts
    }
}

extension HostedServer {
    /// Whether the member has a waiting request that may time out, or a running operation that may fail silently.
    var hasTimeouts: Bool {
        !transferWaiters.isEmpty || !applyWaiters.isEmpty || !logWaiters.isEmpty
            || !snapshotWaiters.isEmpty || reads.count > 0
            || !lowPriority.isEmpty
            || log.isTransferring || core.role == .leader && cannotServe || !comparison.open.isEmpty
            || distrust?.needsChecks == true || nextReplacementRequest != nil || hasOpenMove && core.role == .leader
            || core.isGated && core.isAtGate || heldBack != nil
    }

    /// Whether the once-per-second sweep must visit the member even when the member is idle.
    var needsVisits: Bool {
        core.role == .leader || !hasMachine || machine.hasAux || !sessions.links.isEmpty || !sessions.waiters.isEmpty
            || !postponedReads.isEmpty || log.reclaiming.isInRound || snapshotRetry.fault != nil
            || distrust?.isDisputed == true
    }

    /// Whether the member's applied index is ahead of the applied index recorded in the write-ahead log.
    var hasUnrecordedProgress: Bool { applied > recordedApplied }
}
