import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Applies committed entries to the state machines.
extension Engine {
    /// Applies committed entries to the member's state machine, up to the limit for one event loop turn, or asks for a
    /// worker thread to do so.
    ///
    /// - Returns: whether more entries are ready to be applied.
    func applyCommitted(_ server: HostedServer) -> Bool {
        guard server.failure == nil, server.hasMachine, !server.isLent else { return false }
        let target = lastToApply(of: server)
        let mayApply = server.applied < target && mayApplyNow(server)
        guard mayApply, !usesWorkers(server) else {
            if !server.isPlain { answerReads(of: server) }
            takeSnapshotIfDue(of: server)
            if mayApply { workers.request(.apply, for: server.flow) }
            return false
        }
        guard let plan = planBatch(of: server, through: target) else { return false }
        var next = plan.first
        var batch = ApplyBatch(plan, entries: readEntries(of: server, from: &next, through: plan.last), of: server)
        prepare(&batch, from: next, for: server)
        applyMark.begin(server.uid, from: plan.first, through: plan.last)
        batch.run(on: server.machine, for: ApplyPace.turnNanoseconds) { stopwatch() }
        server.counters.loopNanoseconds += batch.nanoseconds
        budget.charge(batch.nanoseconds, to: server.flow, now: now)
        let copyingNanoseconds = batch.copyingNanoseconds
        finish(&batch, for: server)
        reportPace(of: server, copyingNanoseconds: copyingNanoseconds)
        return server.applied < target && hasMoreToApply(server)
    }

    /// Decides which entries the member applies next. Returns `nil` if they must first be read from segments.
    @inline(__always)
    func planBatch(of server: HostedServer, through target: LogIndex) -> ApplyBatch.Plan? {
        let first = server.applied.next
        // Stop the batch at the last entry that this member may already have applied before it restarted. The effects
        // of such entries must not run again, and effects can be skipped only for a whole batch.
        let effectsSkippedThrough = server.effectsSkippedThrough
        var end = first <= effectsSkippedThrough ? min(target, effectsSkippedThrough) : target
        if server.mayTrap { end = applyMark.endOfBatch(from: first, through: end, of: server.uid) }
        let isCompared = isCompared(server)
        if isCompared { end = min(end, endOfComparedRange(from: first, by: server)) }
        guard var last = lastAtHand(of: server, through: end) else {
            readForReplay(of: server, through: end)
            return nil
        }
        // Stop the batch at the entry that adds this member to the cluster. Effects that earlier entries address to
        // this node were meant for a previous member on the node.
        let joined = server.isPlain ? nil : entryOfJoining(server, in: slices(of: server, from: first, through: last))
        if let joined { last = min(last, joined) }
        let isAwaited =
            server.pending.mayWait(from: first, through: end)
            || !server.isPlain && server.monitors.notifications.first.map { $0.index <= end } ?? false
        return ApplyBatch.Plan(
            first: first, last: last, joined: joined, isAwaited: isAwaited, isCompared: isCompared,
            areEffectsSkipped: first <= effectsSkippedThrough,
            mayCopy: server.mayTrap && (server.log.work.isWritingSnapshot || server.comparison.isSumming),
            isProven: !server.mayTrap)
    }

    /// Gives `batch` its entries from `next` on, and a buffer for its replies.
    @inline(__always)
    func prepare(_ batch: inout ApplyBatch, from next: LogIndex, for server: HostedServer) {
        let plan = batch.plan
        if next <= plan.last { batch.laterRuns = slices(of: server, from: next, through: plan.last) }
        if plan.isAwaited || plan.isCompared {
            // Move the buffer out of the engine, so that it is uniquely referenced and is filled without a
            // copy-on-write. Another job may have taken the buffer.
            swap(&batch.replies, &replies)
            if batch.replies == nil { batch.replies = Replies() }
            if plan.isCompared { server.comparison.replies.begin(at: plan.first, server.machineVersion) }
            batch.replies?.begin(keepsReplies: plan.isAwaited, continuing: server.comparison.replies.checksum)
        }
    }

    /// Counts the entries of `batch` as applied, sends their replies and executes their effects.
    ///
    /// - Parameter isNewLeader: Whether the member was elected while the batch ran.
    @inline(__always)
    func finish(_ batch: inout ApplyBatch, for server: HostedServer, isNewLeader: Bool = false) {
        let plan = batch.plan
        (server.applied, server.appliedTerm) = (batch.applied, batch.appliedTerm)
        (server.machineVersion, server.pace) = (batch.version, batch.pace)
        applyMark.end(server.uid, through: server.applied)
        server.bytesSinceSnapshot += batch.appliedBytes
        appliedBytes &+= batch.appliedBytes
        server.counters.entriesApplied += UInt64(server.applied.next - plan.first)
        if let failure = batch.failure {
            halt(server, failure.namingLogCommand(for: server.creation.clusterName), isLocal: failure.isOfVersion)
        }
        if let filled = batch.replies.take() {
            if plan.isCompared { server.comparison.replies.add(through: server.applied, checksum: filled.checksum) }
            if plan.isAwaited {
                reply(filled, from: plan.first, for: server)
                if !server.isPlain { notify(filled, from: plan.first, of: server) }
            }
            replies = consume filled
        }
        if let joined = plan.joined, server.applied >= joined { server.monitors.isMember = true }
        server.commitLatencyTimer.applied(through: server.applied, at: now, into: &commitLatency)
        if !batch.effects.skipped.isEmpty { noteSkipped(batch.effects.skipped, by: server) }
        if !server.isPlain || !batch.effects.list.isEmpty {
            followUp(due(batch.effects, of: server, plan, isNewLeader: isNewLeader), of: server)
        }
        if plan.isCompared, server.failure == nil { compare(server) }
        if let plan = capacity.estimator.plan { haltIfTooLarge(server, plan) }
        takeSnapshotIfDue(of: server)
    }

    /// Reports a state machine that has delayed the event loop.
    @inline(__always)
    private func reportPace(of server: HostedServer, copyingNanoseconds: UInt64?) {
        if let nanoseconds = copyingNanoseconds {
            output.events.append(.copiedState(server.creation.id, milliseconds: nanoseconds / 1_000_000))
        }
        if let average = server.pace.endPeriodIfDue(at: now) {
            output.events.append(.machineIsSlow(server.creation.id, nanoseconds: average))
        }
    }

    /// Returns whether the event loop has time to apply entries and there is memory for their replies. If not,
    /// schedules `server` to continue when the missing resource is available.
    @inline(__always)
    private func mayApplyNow(_ server: HostedServer) -> Bool {
        guard hasMemoryForReplies(of: server) else { return false }
        if budget.allowsStep(of: server.flow) { return true }
        budget.wake(server.flow)
        return false
    }

    /// Returns whether there is memory for more replies. If not, schedules `server` to continue when there is.
    @inline(__always)
    func hasMemoryForReplies(of server: HostedServer) -> Bool {
        if answerBudget.admitsReplies(of: server.flow) { return true }
        waitingWork.block(server.flow)
        return false
    }

    /// Executes the effects of newly applied entries, and resumes the reads and other work that were waiting for these
    /// entries.
    private func followUp(_ effects: Effects, of server: HostedServer) {
        // Attach clients before executing effects, so that messages reach the clients whose keep-alives arrived before
        // their sessions were applied.
        if !server.sessions.earlyKeepAlives.isEmpty { attachEarlyClients(of: server) }
        answerReads(of: server)
        if server.machine.hasAux { tellAux(.applied, of: server) }
        issue(effects, of: server)
        rejectAbandonedReplies(of: server)
        // Reject the commands that are waiting for a deferred reply, because a failed state machine will never send
        // these replies.
        if let failure = server.failure { rejectLateReplies(of: server, refusalOfPending(by: server, failure)) }
        if server.isVersionUndecided { raiseVersion(of: server) }
        notifySessionMonitors(of: server)
        releaseMemory(of: server)
    }

    /// Returns whether `server` has committed entries to apply, and is not waiting for a read from segments.
    func hasMoreToApply(_ server: HostedServer) -> Bool {
        server.failure == nil && !server.isStopped && server.hasMachine && !server.segmentReads.isReplaying
            && server.applied < lastToApply(of: server)
    }

    /// Returns the last index that may be applied: the last committed entry in the local log, or the entry that deletes
    /// the cluster if that entry comes first.
    func lastToApply(of server: HostedServer) -> LogIndex {
        let last = min(server.core.commitIndex, server.table.lastIndex)
        return min(last, server.core.endIndex ?? last)
    }

    /// Returns the last index, at most `end`, up to which the next entries to apply are in memory. Returns `nil` if the
    /// entries must first be read from segments.
    private func lastAtHand(of server: HostedServer, through end: LogIndex) -> LogIndex? {
        let first = server.applied.next
        if server.table.contains(first) {
            if !server.isPlain { server.segmentReads.releaseReplay() }
            return server.table.extent(from: first, through: end, bytes: configuration.applyBytesPerTurn).through
        }
        while let region = server.segmentReads.replay.first, region.last < first {
            server.segmentReads.releaseFirstReplayed()
        }
        guard let region = server.segmentReads.replay.first, region.first <= first else { return nil }
        return min(region.last, end)
    }

    /// Returns the longest contiguously stored run of in-memory entries that starts at `next`, and advances `next` past
    /// the run.
    func readEntries(of server: HostedServer, from next: inout LogIndex, through last: LogIndex) -> ByteBuffer {
        guard server.table.contains(next) else {
            defer { next = last.next }
            return server.segmentReads.replay[0].slice(from: next, through: last)
        }
        let run = server.table.readOn(from: next, through: last)
        next = run.last.next
        return run.bytes
    }

    /// Returns the encoded entries from `first` through `last`, which must all be in memory.
    private func slices(of server: HostedServer, from first: LogIndex, through last: LogIndex) -> [ByteBuffer] {
        var slices: [ByteBuffer] = []
        var next = first
        while next <= last { slices.append(readEntries(of: server, from: &next, through: last)) }
        return slices
    }

    /// Returns the subset of a batch's effects that this member must execute.
    ///
    /// A new leader omits the effects that a follower omits. Its state machine learns of the election after the batch,
    /// and may then request the same effects again.
    private func due(_ effects: Effects, of server: HostedServer, _ plan: ApplyBatch.Plan, isNewLeader: Bool) -> Effects
    {
        let wasMember = server.monitors.isMember && plan.joined == nil
        var due = Effects()
        for effect in effects.list where !plan.areEffectsSkipped || effect.isRepeatable {
            if isNewLeader, isOnlyForLeader(effect, of: server) { continue }
            if wasMember || !effect.isOfOneMember { due.add(effect) }
        }
        return due
    }
}
