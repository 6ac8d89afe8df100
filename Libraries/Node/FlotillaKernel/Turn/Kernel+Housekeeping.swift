import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Runs the periodic checks for timeouts, retries and other work that depends only on the passage of time.
extension Kernel {
    private static let interval = Duration.milliseconds(50)

    /// Runs the periodic checks. Called every 50 ms. Some checks run only once per second, and each active member is
    /// visited once per second.
    func doHousekeeping() {
        // A long delay means that this process or its host was suspended. In that case the other nodes only appear
        // unresponsive, because their messages have not been read yet.
        let pause = now - nextHousekeeping
        let wasStopped = pause > .milliseconds(400)
        nextHousekeeping = now + Self.interval
        eventLoopLoad.note(delay: pause, at: now, servers: servers)
        checkDisk(wasStopped: wasStopped)
        checkCapacity()
        updateCapacity()
        checkPeers(wasStopped: wasStopped)
        checkClocks()
        if wasStopped { extendLeases(by: pause) }
        dialMissingPeers()
        checkMeetNodeWaiters()
        checkExcludedServers()
        checkFoundingWaiters()
        checkStarts()
        checkWaitingRequests()
        if workers.count > 0 { checkMachineJobs(after: Self.interval + (wasStopped ? .zero : pause)) }
        checkDeletions()
        checkStops()
        checkLowPriorityCommands()
        checkWaitingQueries()
        if !wasStopped { closeStalledClients() }
        checkFetchTurns()
        checkHellos()
        stopServersIfForgotten()
        checkInquiries()
        updateReport()
        checkRegistrar()
        checkCensus()
        checkCopies()
        checkReadiness()
        for server in trackedServers where !server.isObsolete {
            if server.core.isAtGate { checkGate(of: server) }
            if server.hasOpenMove { continueMove(of: server) }
            repeatReplacementRequest(of: server)
            requestHeldBackEntries(of: server)
        }
        if !servers.awaitingQuarantine.isEmpty { quarantineLeftBehind() }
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
        tidyDiscards()
        if nextRecording <= now {
            // Record the applied indexes of all members together, because on an idle node each separate record would
            // cause a separate disk write.
            nextRecording = now + .seconds(1)
            recordApplied()
            // Try again to release the oldest write-ahead log file. A member that could not flush its entries because
            // of another job on its files may be able to do so now.
            logs.enforceLogFileLimit()
            logs.checkLogHolds()
            checkStateMemory()
            sendDeletions()
            forgetDeletions()
            freeDiskSpaceForLog()
            approveRunningVersions()
            saveApprovals()
            saveTreeNames()
            saveDistrusted()
            saveDecisions()
            checkRoster()
            checkEmptyNodes()
            dropNeedlessPlaceholders()
            checkNamesakes()
            checkDrain()
            dropCandidates()
            updatePlanner()
            tidyCatalogues()
            reportStrays()
            deleteRemovedServersIfLeaving()
            reportForbiddenRequests()
            output.audits += auditTrail.removeExpired(at: now)
        }
        for slot in sweep.advance(to: now, of: servers.slotCount) where !sweep.isIdle(slot) {
            guard let server = servers[slot: slot] else { continue }
            checkSessions(of: server)
            tickMachine(of: server)
            compareByTime(server)
            forgetLateReplies(of: server)
            repeatPostponedReads(of: server)
            raiseFormatLevel(of: server)
            lookForWillingLeader(of: server)
            register(server)
            recordTreeName(of: server)
            reconcile(server)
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
            if !server.isDirty, !isBusy, !server.needsVisits { sweep.markIdle(slot) }
        }
    }
}
