import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// The entry points for one turn of the event loop: setting the time, reporting durable records, and ending the turn,
/// which makes each member do its accumulated work.
extension Engine {
    // MARK: Time

    /// When `advance` must be called next.
    package var deadline: Instant {
        let work = min(budget.restEnd ?? nextHousekeeping, rechecks.deadline ?? nextHousekeeping)
        return min(min(nextHousekeeping, work), deadlines.earliest ?? nextHousekeeping)
    }

    /// Sets the engine's time. The owner must call this method before it reports any events of a turn. The engine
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

    /// Runs the work whose deadline has passed: elections, retransmissions and state machine timers.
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

    /// Reports the current status of the write-ahead log.
    package func note(_ status: WALStatus) {
        let hasReachedLimit = status.limitReached && !walStatus.limitReached
        walStatus = status
        if hasReachedLimit { logs.enforceLogFileLimit() }
        // If the disk is full, remove the retained files of deleted members within a second.
        disk.completed(status, at: now, limit: configuration.diskStallLimit)
        appendWindow.recordSync(nanoseconds: status.lastSyncNanoseconds, at: now)
        capacity.backlog.note(status, isIdle: disk.settled >= disk.submitted)
    }

    /// Reports the records that have become durable, after `note` has reported the status of the same batches.
    package func recordsAreDurable(_ notices: [DurableNotice]) {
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
            case .serverCreated(let uid):
                servers[uid]?.awaitsCreationRecord = false
                delegate.changeIsDurable(.created(uid))
            case .serverDeleted(let uid):
                delegate.changeIsDurable(.deleted(uid))
            case .snapshotFloor(let uid, let index):
                if let server = servers[runningOrStopped: uid] { floorIsDurable(server, index) }
            case .fileClosed(let contents): logs.logFilesClosed([contents])
            case .peer: break
            }
        }
    }

    // MARK: The end of a turn

    /// Ends a turn: each member that an event has affected writes, sends and applies its entries, and responds to
    /// clients. The owner must empty `output` before it calls this method again.
    ///
    /// - Parameters:
    ///   - begin: The caller's work that precedes the work of the members.
    ///   - exchange: The caller's work that precedes each pass over the members, and may give the members more work.
    ///   - hasMore: Returns whether a pass over the members has left work for `exchange`.
    /// - Returns: Whether work remains, so that the owner must start another turn without waiting for an event.
    package func endTurn(begin: () -> Void, exchange: () -> Void, hasMore: () -> Bool) -> Bool {
        budget.endRestIfDue(at: now)
        if !workers.heldRestores.isEmpty { resumeHeldRestores() }
        begin()
        resumeWaitingWork()
        repeat {
            // Each of these calls can create more work for the others.
            exchange()
            finishTurnOfServers()
            recheckParkedQueries()
            runWaitingSteps()
            fillSendWindows()
        } while !dirtyServers.isEmpty || hasMore()
        if workers.count > 0 { startMachineJobs() }
        disk.recordsSubmitted(output.records.count, at: now)
        dropObsoleteDeadlines()
        for flow in budget.beginNextTurn() {
            if let server = servers[flow: flow] { markDirty(server) }
        }
        checkInvariants()
        return !dirtyServers.isEmpty || budget.hasWaitingFlows || hasBulkToSend || waitingWork.mayUnblockMore
            || waitingWork.waitsForCapacity && answerBudget.expectsCapacity
    }

    /// Sets whether the delegate's `finishTurn` is also called for members that are on the fast path.
    package func reportEveryTurn(_ isWanted: Bool) { reportsEveryTurn = isWanted }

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
            if server.core.isGated { delegate.checkGate(of: server) }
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
        if !server.isPlain || server.core.endIndex != nil || reportsEveryTurn, delegate.finishTurn(of: server) {
            return false
        }
        arm(server)
        return more
    }

    /// Completes the requests and notifications that were waiting for the entries that `server` has just committed or
    /// applied.
    private func answerWaiters(of server: HostedServer) {
        notifyRoles(of: server)
        answerDisplaced(of: server)
        delegate.answerChangeWaiters(of: server)
        if !server.logWaiters.isEmpty { answerLogWaiters(of: server) }
        answerSessions(of: server)
        if !server.sessions.earlyKeepAlives.isEmpty { attachEarlyClients(of: server) }
    }

    /// Returns `output` and resets it to empty.
    package func drainOutput() -> Output {
        defer { output = Output() }
        return output
    }

    /// Schedules `server` to be processed by `endTurn`.
    package func markDirty(_ server: HostedServer) {
        guard !server.isDirty else { return }
        sweep.markActive(server.slot)
        server.isDirty = true
        dirtyServers.append(server)
    }

    /// Adds `link` to `output`, so that the engine's owner sends the data that is queued on the connection.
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
