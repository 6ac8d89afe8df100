import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// The entry points for one turn of the event loop: setting the time, reporting durable records, and ending the turn,
/// which makes each member do its accumulated work.
extension Kernel {
    // MARK: Time

    /// When `advance` must be called next.
    package var deadline: Instant {
        let work = min(budget.restEnd ?? nextHousekeeping, rechecks.deadline ?? nextHousekeeping)
        return min(min(nextHousekeeping, work), deadlines.earliest ?? nextHousekeeping)
    }

    /// Sets the kernel's time. The owner must call this method before it reports any events of a turn. The kernel
    /// assumes that all events reported before the next call happened at this time.
    ///
    /// - Parameters:
    ///   - now: The monotonic time, which is used for elections and leases.
    ///   - wallClock: The time in nanoseconds since 1970, which is used for the timestamps of entries and for retention
    ///     periods of several days.
    package func setTime(_ now: Instant, wallClock: UInt64) {
        self.now = max(self.now, now)
        updateWallClock(to: wallClock)
    }

    /// Runs the work whose deadline has passed: elections, retransmissions, state machine timers and periodic checks.
    package func advance() {
        while let due = deadlines.popDue(now) {
            guard let server = servers[slot: due.slot], server.armedDeadline == due.instant else { continue }
            server.armedDeadline = nil
            fireTimers(of: server)
            if let deadline = server.core.deadline, deadline <= now {
                expire(deadline, of: server)
            } else {
                arm(server)
            }
        }
        if nextHousekeeping <= now { doHousekeeping() }
    }

    /// Adds the member's deadline to the heap, unless the heap already has a deadline for the member that is no later.
    func arm(_ server: HostedServer) {
        if let deadline = server.deadline { arm(server, at: deadline) }
    }

    @inline(__always)
    func arm(_ server: HostedServer, at deadline: Instant) {
        if let armed = server.armedDeadline, armed <= deadline { return }
        server.armedDeadline = deadline
        deadlines.insert(deadline, slot: server.slot)
    }

    /// Removes obsolete deadlines from the top of the heap, to avoid needless wake-ups. For example, the election
    /// timeouts of a new cluster's members become obsolete when one member wins the election. With thousands of
    /// clusters, each such timeout would wake the node once.
    private func dropObsoleteDeadlines() {
        deadlines.dropEarliest(atMost: 256) { slot, instant in
            guard let server = servers[slot: slot], server.armedDeadline == instant else { return true }
            guard server.deadline == nil else { return false }
            server.armedDeadline = nil
            return true
        }
    }

    // MARK: Durable records

    /// Tells the kernel which records the write-ahead log has made durable, and reports the log's current status.
    package func walCompleted(_ notices: [DurableNotice], status: WALStatus) {
        let hasReachedLimit = status.limitReached && !walStatus.limitReached
        walStatus = status
        if hasReachedLimit { logs.enforceLogFileLimit() }
        // If the disk is full, remove the retained files of deleted members within a second.
        if status.diskFull { discarded.tidy(by: now + .seconds(1)) }
        disk.completed(status, at: now, limit: configuration.diskStallLimit)
        appendWindow.recordSync(nanoseconds: status.lastSyncNanoseconds, at: now)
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
                if let server = servers[runningOrStopped: uid] { floorIsDurable(server, index) }
            case .fileClosed(let contents): logs.logFilesClosed([contents])
            case .peer: break
            }
        }
    }

    // MARK: The end of a turn

    /// Ends the turn. Each member that was affected by an event adds its records, messages and responses to `output`.
    /// The owner must empty `output` before it calls this method again.
    ///
    /// - Returns: Whether more work is ready, so that the owner should run another turn soon.
    package func endTurn() -> Bool {
        budget.endRestIfDue(at: now)
        if !workers.heldRestores.isEmpty { resumeHeldRestores() }
        if hasOpenRestores { continueRestores() }
        resumeWaitingWork()
        repeat {
            // Repeat these calls until no work remains, because they can give members more work (mark them dirty), and
            // processing a member can in turn create more work for these calls.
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
        if workers.count > 0 { startMachineJobs() }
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
        // Iterate by index, because a state machine's effects can mark a member dirty again, which appends to the list.
        while position < dirtyServers.count {
            prefetcher.advance()
            let server = dirtyServers[position]
            position += 1
            server.isDirty = false
            if server.isObsolete { continue }
            if finishTurn(of: server) { budget.postpone(server.flow) }
            if server.isObsolete { continue }
            updateTracking(of: server)
            updatePlainness(of: server)
        }
        sealOpenBatch()
        dirtyServers.removeAll(keepingCapacity: true)
    }

    /// Does the work that `server` has accumulated in this turn: writing, replicating and applying entries, and
    /// responding to requests.
    ///
    /// - Returns: Whether the member has more work for the next turn.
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

    /// Completes the requests and notifications that were waiting for the entries that `server` has just committed or
    /// applied.
    private func answerWaiters(of server: HostedServer) {
        notifyRoles(of: server)
        answerDisplaced(of: server)
        answerChangeWaiters(of: server)
        if !server.logWaiters.isEmpty { answerLogWaiters(of: server) }
        answerSessions(of: server)
        if !server.sessions.earlyKeepAlives.isEmpty { attachEarlyClients(of: server) }
        if server.isShrinkPending { sendLeftBehindOnceCommitted(server) }
    }

    /// Returns `output` and resets it to empty.
    package func drainOutput() -> Output {
        defer { output = Output() }
        return output
    }

    /// Schedules `server` to be processed by `endTurn`.
    func markDirty(_ server: HostedServer) {
        guard !server.isDirty else { return }
        sweep.markActive(server.slot)
        server.isDirty = true
        dirtyServers.append(server)
    }

    /// Adds `link` to `output`, so that the kernel's owner sends the data that is queued on the connection.
    func markDirty(_ link: Link) {
        guard !link.isDirty else { return }
        link.isDirty = true
        output.links.append(link)
    }

    // MARK: Memory for actions

    /// Returns the reusable buffer for the actions of one Raft step. A nested step receives a new buffer. Pass the
    /// buffer to `returnScratch` after use.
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
