import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Runs the periodic checks for timeouts, retries and other work that depends only on the passage of time.
extension Kernel {
    /// Runs the periodic checks of both layers. Called every 50 ms. Some checks run only once per second, and each
    /// active member is visited once per second.
    func doHousekeeping() {
        let pause = engine.beginHousekeeping()
        updateCapacity()
        checkNodes(after: pause)
        checkRequests(after: pause)
        stopServersIfForgotten()
        checkInquiries()
        updateReport()
        checkRegistrar()
        checkCensus()
        checkCopies()
        checkReadiness()
        checkMembers()
        tidyDiscards()
        if nextRecording <= now {
            nextRecording = now + .seconds(1)
            checkEachSecond()
        }
        engine.visitServers { server in
            raiseFormatLevel(of: server)
            lookForWillingLeader(of: server)
            register(server)
            recordTreeName(of: server)
            reconcile(server)
            return !server.fleet.unusable.isEmpty
        }
    }

    private func checkNodes(after pause: Engine.Pause) {
        for peer in peers where pause.isSuspension && peer.fleet.missedSince != nil { peer.fleet.missedSince = now }
        engine.checkPeers(wasStopped: pause.isSuspension) { findDuplicateNamesIfDue(on: $0) }
        engine.checkTime(after: pause)
        if !isForgotten { engine.dialMissingPeers() }
        checkMeetNodeWaiters()
        engine.checkUnlistedServers()
    }

    private func checkRequests(after pause: Engine.Pause) {
        checkFoundingWaiters()
        checkStarts()
        checkWaitingRequests()
        engine.checkWorkers(after: pause)
        restartAfterEndlessQueries()
        checkDeletions()
        checkStops()
        engine.checkClients(after: pause)
    }

    private func checkMembers() {
        for server in engine.trackedServers where !server.isObsolete {
            if server.core.isGated, server.core.isAtGate { checkGate(of: server) }
            if server.hasOpenMove { continueMove(of: server) }
            engine.repeatRequestsToLeader(of: server)
        }
        if !servers.awaitingQuarantine.isEmpty { quarantineExcluded() }
        engine.checkStorage()
    }

    private func checkEachSecond() {
        engine.checkLogFiles()
        engine.checkStateMemory { _ = restartServer(of: $0.creation.clusterName) }
        sendDeletions()
        forgetDeletions()
        freeDiskSpaceForLog()
        approveRunningVersions()
        saveApprovals()
        saveTreeNames()
        engine.saveDistrusted()
        saveDecisions()
        checkRoster()
        checkEmptyNodes()
        dropNeedlessPlaceholders()
        checkDuplicateNames()
        checkDrain()
        dropCandidates()
        updatePlanner()
        tidyCatalogues()
        reportStrays()
        deleteRemovedServersIfLeaving()
        engine.checkAccess()
    }
}
