import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// One turn: the time, records that have become durable, and the end, when each server does the work that has gathered.
extension Kernel {
    // MARK: Time

    /// When `advance` must be called next.
    public var deadline: Instant {
        let work = min(budget.restEnd ?? nextHousekeeping, rechecks.deadline ?? nextHousekeeping)
        return min(min(nextHousekeeping, work), deadlines.earliest ?? nextHousekeeping)
    }

    /// Tells the kernel the time; to be called before anything else is reported. All that is reported until the next
    /// call happened then.
    ///
    /// - Parameters:
    ///   - now: the steady clock, by which elections and leases go.
    ///   - wallClock: nanoseconds since 1970, for the times of entries and for data that is kept for days.
    public func setTime(_ now: Instant, wallClock: UInt64) {
        self.now = max(self.now, now)
        updateWallClock(to: wallClock)
    }

    /// Does what is due: elections, messages that are sent again, timers of state machines, periodic checks.
    public func advance() {
        while let due = deadlines.popDue(now) {
            guard let server = servers[slot: due.slot], server.armedDeadline == due.instant else { continue }
            server.armedDeadline = nil
            fireTimers(of: server)
            if let deadline = server.core.deadline, deadline <= now { step(server, .tick) } else { arm(server) }
        }
        if nextHousekeeping <= now { doHousekeeping() }
    }

    /// Enters a server's deadline into the heap, unless an earlier one of the server is there.
    func arm(_ server: HostedServer) {
        guard let deadline = server.deadline else { return }
        if let armed = server.armedDeadline, armed <= deadline { return }
        server.armedDeadline = deadline
        deadlines.insert(deadline, slot: server.slot)
    }

    /// Saves the owner needless wake-ups. The members of a new cluster wait for an election that one of them wins long
    /// before the others' time has come: with thousands of clusters, each would wake the node once.
    private func dropObsoleteDeadlines() {
        deadlines.dropEarliest(atMost: 256) { slot, instant in
            guard let server = servers[slot: slot], server.armedDeadline == instant else { return true }
            guard server.deadline == nil else { return false }
            server.armedDeadline = nil
            return true
        }
    }

    // MARK: Durable records

    /// Tells the kernel what the write-ahead log has made durable, and how the log is.
    public func walCompleted(_ notices: [DurableNotice], status: WALStatus) {
        let hasReachedLimit = status.limitReached && !walStatus.limitReached
        walStatus = status
        if hasReachedLimit { logs.enforceLogFileLimit() }
        // Old files of deleted servers go at once where there is no room.
        if status.diskFull { discarded.tidy(by: now + .seconds(1)) }
        disk.completed(status, at: now, limit: configuration.diskStallLimit)
        capacity.backlog.note(status, isIdle: disk.settled >= disk.submitted)
        if !durableWaiters.isEmpty { checkDurableChanges() }
        expectServers(of: notices)
        for notice in notices {
            prefetcher.advance()
            switch notice {
            case .entries(let uid, let epoch, let index, _):
                guard let server = servers[uid] else {
                    entriesDurable(ofStopped: uid, epoch: epoch, through: index)
                    continue
                }
                acknowledge(by: server) { $0.step(durable: epoch, through: index, now: now, actions: &$1) }
                guard !server.isPlain else { continue }
                startMemberReadings(of: server)
                if !server.delayed.isEmpty { markDirty(server) }
            case .hardState(let uid, let state):
                guard let server = servers[uid] else {
                    hardStateDurable(ofStopped: uid, state)
                    continue
                }
                step(server, .hardStateDurable(state))
                logs.commitIncomingSnapshot(of: server)
            case .serverCreated(let uid): serverIsDurable(uid)
            case .serverDeleted(let uid):
                guard deletions.isServerRecord(uid) else { break }
                deletions.reached(.durable, uid)
                start(.removeServer(keeping: discarded.removeOrder(for: uid)), of: uid, .removal)
            case .snapshotFloor(let uid, let index):
                if let server = hosted(uid) { floorIsDurable(server, index) }
            case .fileClosed(let contents): logs.logFilesClosed([contents])
            case .peer: break
            }
        }
    }

    // MARK: The end of a turn

    /// Ends the turn: each server to which something has happened puts into `output` what it has to write, to send and
    /// to answer. The owner must empty `output` before it calls this again.
    ///
    /// - Returns: whether some server has more to do at once, so that another turn should follow soon.
    public func endTurn() -> Bool {
        budget.endRestIfDue(at: now)
        resumeWaitingWork()
        repeat {
            // These may make servers dirty, and servers may cause them.
            if rosterBook.hasNews { publishRoster() }
            if !inquiries.unsent.isEmpty { sendInquiries() }
            if hasCatalogueBatch { sendCatalogueBatch() }
            if !messagesToSelf.isEmpty { receiveMessagesToSelf() }
            finishTurnOfServers()
            recheckParkedQueries()
            runWaitingSteps()
            fillSendWindows()
        } while rosterBook.hasNews || !inquiries.unsent.isEmpty || !dirtyServers.isEmpty || hasCatalogueBatch
            || !messagesToSelf.isEmpty
        disk.recordsSubmitted(output.records.count, at: now)
        dropObsoleteDeadlines()
        for flow in budget.beginNextTurn() {
            if let server = servers[flow: flow] { markDirty(server) }
        }
        return !dirtyServers.isEmpty || budget.hasWaitingFlows || hasBulkToSend || waitingWork.mayUnblockMore
            || waitingWork.waitsForCapacity && answerBudget.expectsCapacity
    }

    func finishTurnOfServers() {
        expectDirtyServers()
        var position = 0
        // The effects of a state machine may make a server dirty again, which appends to the list.
        while position < dirtyServers.count {
            prefetcher.advance()
            let server = dirtyServers[position]
            position += 1
            server.isDirty = false
            if server.isDeleted { continue }
            if finishTurn(of: server) { budget.postpone(server.flow) }
            if server.isDeleted { continue }
            updateTracking(of: server)
            updatePlainness(of: server)
        }
        sealOpenBatch()
        dirtyServers.removeAll(keepingCapacity: true)
    }

    /// - Returns: whether the server has more to do in the next turn.
    private func finishTurn(of server: HostedServer) -> Bool {
        var more = false
        if !server.isPlain {
            if server.isStopped { return false }
            if server.core.isGated { checkGate(of: server) }
            appendForMachine(of: server)
            startMemberReadings(of: server)
            if isDelayedFrameReady(of: server) { budget.wake(server.flow) }
            more = appendLowPriorityCommands(of: server)
        }
        seal(server)
        if server.core.needsFlush { flush(server) }
        if !server.isPlain {
            notifyRoles(of: server)
            if deliverAuxEvents(of: server) { more = true }
        }
        if applyCommitted(server) { more = true }
        if !server.isPlain { answerWaiters(of: server) }
        if !starts.isEmpty { finishStartIfLed(server) }
        if server.core.endIndex != nil, deleteIfClusterEnded(server) { return false }
        arm(server)
        return more
    }

    /// Does what may have waited for the entries that have just been committed or applied.
    private func answerWaiters(of server: HostedServer) {
        notifyRoles(of: server)
        answerDisplaced(of: server)
        answerChangeWaiters(of: server)
        if !server.logWaiters.isEmpty { answerLogWaiters(of: server) }
        answerSessions(of: server)
        if !server.sessions.earlyKeepAlives.isEmpty { attachEarlyClients(of: server) }
        if server.isShrinkPending { sendLeftBehindOnceCommitted(server) }
    }

    /// Takes all of `output`, and leaves it empty.
    package func drainOutput() -> Output {
        defer { output = Output() }
        return output
    }

    /// Has `endTurn` look at a server.
    func markDirty(_ server: HostedServer) {
        guard !server.isDirty else { return }
        sweep.markActive(server.slot)
        server.isDirty = true
        dirtyServers.append(server)
    }

    /// Has the owner send what waits on a connection.
    func markDirty(_ link: Link) {
        guard !link.isDirty else { return }
        link.isDirty = true
        output.links.append(link)
    }

    // MARK: Memory for actions

    /// Lends the memory for one list of actions. A step within a step gets a new one.
    func acquireScratch() -> Actions {
        var actions = Actions()
        swap(&actions, &scratch)
        return actions
    }

    func returnScratch(_ actions: inout Actions) {
        if !actions.list.isEmpty { actions.removeAll(keepingCapacity: true) }
        swap(&actions, &scratch)
    }
}
