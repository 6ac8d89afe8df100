import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// The engine's periodic checks for timeouts, retries and other work that depends only on the passage of time. Whenever
/// `isHousekeepingDue`, the owner calls `beginHousekeeping`, and then the checks, between which it can run its own.
extension Engine {
    private static let interval = Duration.milliseconds(50)

    /// The time by which the periodic checks are late.
    package struct Pause {
        let duration: Duration

        /// Whether this process or its host was suspended. In that case the other nodes only appear unresponsive,
        /// because their messages have not been read yet.
        package var isSuspension: Bool { duration > .milliseconds(400) }
    }

    package var isHousekeepingDue: Bool { nextHousekeeping <= now }

    /// Schedules the next checks, and checks the disk and the memory for log entries.
    package func beginHousekeeping() -> Pause {
        let pause = Pause(duration: now - nextHousekeeping)
        nextHousekeeping = now + Self.interval
        eventLoopLoad.note(delay: pause.duration, at: now, servers: servers)
        checkDisk(wasStopped: pause.isSuspension)
        checkCapacity()
        return pause
    }

    package func checkTime(after pause: Pause) {
        checkClocks()
        if pause.isSuspension { extendLeases(by: pause.duration) }
    }

    package func checkWorkers(after pause: Pause) {
        if workers.count > 0 { checkMachineJobs(after: Self.interval + (pause.isSuspension ? .zero : pause.duration)) }
    }

    /// Checks the commands, queries and connections that wait.
    package func checkClients(after pause: Pause) {
        checkLowPriorityCommands()
        checkWaitingQueries()
        if !pause.isSuspension { closeStalledClients() }
        checkFetchTurns()
        checkHellos()
    }

    package func repeatRequestsToLeader(of server: HostedServer) {
        repeatReplacementRequest(of: server)
        requestHeldBackEntries(of: server)
    }

    /// Checks the transfers, repairs and comparisons of all members, and retries their failed jobs.
    package func checkStorage() {
        reportStarvedServers()
        for server in trackedServers where !server.isObsolete { logs.checkTransfers(of: server) }
        checkArchiveReads()
        retryWrites()
        retryReads()
        checkLeadersThatCannotServe()
        checkComparisons()
        checkDivergences()
        logs.checkRepairs()
        flushLargestServers()
        untrackServers()
    }

    // MARK: Once per second

    package func checkLogFiles() {
        // Record the applied indexes of all members together, because on an idle node each separate record would cause
        // a separate disk write.
        recordApplied()
        // Try again to release the oldest write-ahead log file. A member that could not flush its entries because of
        // another job on its files may be able to do so now.
        logs.enforceLogFileLimit()
        logs.checkLogHolds()
    }

    package func checkAccess() {
        reportForbiddenRequests()
        output.audits += auditTrail.removeExpired(at: now)
    }

    // MARK: Visits to members

    /// Visits the active members whose turn it is, so that each is visited once per second.
    ///
    /// - Parameter visit: Performs the caller's checks of a member, and returns whether the member needs further
    ///   visits.
    package func visitServers(_ visit: (HostedServer) -> Bool) {
        for slot in sweep.advance(to: now, of: servers.slotCount) where !sweep.isIdle(slot) {
            guard let server = servers[slot: slot] else { continue }
            checkSessions(of: server)
            tickMachine(of: server)
            compareByTime(server)
            forgetLateReplies(of: server)
            repeatPostponedReads(of: server)
            let isWanted = visit(server)
            let isBusy = server.applied != server.appliedAtLastVisit
            server.appliedAtLastVisit = server.applied
            if isBusy { noteMemory(of: server) } else { server.releaseSpareMemory() }
            if isBusy { measureStateAndSnapshot(of: server) }
            releaseReadEntries(of: server)
            // Reclaim disk space for only one large member at a time, because the disk reserve has space for only one
            // large snapshot or compaction.
            logs.checkDiskUse(of: server) { !isLargeOnDisk(server) || !isRewritingLargeState }
            retrySnapshotIfDue(of: server)
            limitUncompactedLog(of: server)
            if !server.isDirty, !isBusy, !server.needsVisits, !isWanted { sweep.markIdle(slot) }
        }
    }

    /// Resumes the visits to an idle member.
    package func resumeVisits(to server: HostedServer) { sweep.markActive(server.slot) }
}
