import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Periodic checks: whatever time alone changes.
extension Kernel {
    private static let interval = Duration.milliseconds(50)

    /// Runs all checks every 50 ms, some of them once a second, and visits each server once a second.
    func doHousekeeping() {
        // A long pause means that this process or its computer stood still. Then the other nodes only seem to have been
        // silent: what they sent has not been read yet.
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
        for server in trackedServers where !server.isDeleted {
            if server.core.isAtGate { checkGate(of: server) }
            if server.hasOpenMove { continueMove(of: server) }
            repeatReplacementRequest(of: server)
            requestHeldBackEntries(of: server)
        }
        if !leftBehindHere.isEmpty { quarantineLeftBehind() }
        reportStarvedServers()
        replaceLostMembers()
        for server in trackedServers where !server.isDeleted { logs.checkTransfers(of: server) }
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
            // All records at once: on an idle node each would be a write of its own.
            nextRecording = now + .seconds(1)
            recordApplied()
            // Servers that could not leave the oldest log file, because of another job on their files, may do so by
            // now.
            logs.enforceLogFileLimit()
            logs.checkLogHolds()
            checkStateMemory()
            sendDeletions()
            forgetDeletions()
            freeDiskSpaceForLog()
            approveRunningVersions()
            saveApprovals()
            checkRoster()
            checkEmptyNodes()
            dropNeedlessStandIns()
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
            if !nodesToRebuild.isEmpty { rebuildMembers(of: server) }
            raiseFormatLevel(of: server)
            lookForWillingLeader(of: server)
            register(server)
            reconcile(server)
            let isBusy = server.applied != server.appliedAtLastVisit
            server.appliedAtLastVisit = server.applied
            if isBusy { noteMemory(of: server) } else { server.releaseSpareMemory() }
            if isBusy { measureStateAndSnapshot(of: server) }
            releaseReadEntries(of: server)
            // The reserve holds one large snapshot or compaction.
            logs.checkDiskUse(of: server) { !isLargeOnDisk(server) || !isRewritingLargeState }
            retrySnapshotIfDue(of: server)
            if !server.isDirty, !isBusy, !server.needsVisits { sweep.markIdle(slot) }
        }
    }
}
