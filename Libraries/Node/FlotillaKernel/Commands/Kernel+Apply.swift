import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Applies committed entries to the state machines.
extension Kernel {
    /// Applies committed entries to the member's state machine, up to the limit for one event loop turn. Entries that
    /// are not in memory are first read from segments.
    ///
    /// - Returns: whether more entries are ready to be applied.
    func applyCommitted(_ server: HostedServer) -> Bool {
        guard server.failure == nil, server.hasMachine else { return false }
        let target = lastToApply(of: server)
        guard server.applied < target, mayApplyNow(server) else {
            if !server.isPlain { answerReads(of: server) }
            takeSnapshotIfDue(of: server)
            return false
        }
        let first = server.applied.next
        // Stop the batch at the last entry that this member may already have applied before it restarted. The effects
        // of such entries must not run again, and effects can be skipped only for a whole batch.
        let effectsSkippedThrough = server.effectsSkippedThrough
        var end = first <= effectsSkippedThrough ? min(target, effectsSkippedThrough) : target
        let isCompared = isCompared(server)
        if isCompared { end = min(end, endOfComparedRange(from: first, by: server)) }
        guard var last = lastAtHand(of: server, through: end) else {
            readForReplay(of: server, through: end)
            return false
        }
        // Stop the batch at the entry that adds this member to the cluster. Effects that earlier entries address to
        // this node were meant for a previous member on the node.
        let joined = server.isPlain ? nil : entryOfJoining(server, in: slices(of: server, from: first, through: last))
        if let joined { last = min(last, joined) }
        var effects = Effects()
        let isAwaited =
            server.pending.mayWait(from: first, through: end)
            || !server.isPlain && server.monitors.notifications.first.map { $0.index <= end } ?? false
        applyMark.begin(server.uid, from: first, through: last)
        let spent = applyForOneTurn(from: first, through: last, to: server) { part in
            server.bytesSinceSnapshot += part.readableBytes
            appliedBytes &+= part.readableBytes
            apply(part, to: server, isAwaited: isAwaited, isCompared: isCompared, effects: &effects)
        }
        server.counters.loopNanoseconds += spent
        budget.charge(spent, to: server.flow, now: now)
        if !effects.skipped.isEmpty { noteSkipped(effects.skipped, by: server) }
        if !effects.list.isEmpty { effects = due(effects, of: server, areSkipped: first <= effectsSkippedThrough) }
        applyMark.end(server.uid, through: server.applied)
        if let joined, server.applied >= joined { server.monitors.isMember = true }
        server.commitLatencyTimer.applied(through: server.applied, at: now, into: &commitLatency)
        if !server.isPlain || !effects.list.isEmpty { followUp(effects, of: server) }
        if isCompared, server.failure == nil { compare(server) }
        if let plan = capacity.estimator.plan { haltIfTooLarge(server, plan) }
        takeSnapshotIfDue(of: server)
        return server.applied < target && hasMoreToApply(server)
    }

    /// Returns whether the event loop has time to apply entries and there is memory for their replies. If not,
    /// schedules `server` to continue when the missing resource is available.
    @inline(__always)
    private func mayApplyNow(_ server: HostedServer) -> Bool {
        guard answerBudget.admitsReplies(of: server.flow) else {
            waitingWork.block(server.flow)
            return false
        }
        if budget.allowsStep(of: server.flow) { return true }
        budget.wake(server.flow)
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

    /// Passes entries to `apply` in small batches, until all are applied, the state machine has used up its time for
    /// this event loop turn, or the member has halted.
    ///
    /// - Returns: the elapsed time in nanoseconds.
    private func applyForOneTurn(
        from first: LogIndex, through last: LogIndex, to server: HostedServer, _ apply: (ByteBuffer) -> Void
    ) -> UInt64 {
        var next = first
        var run = readEntries(of: server, from: &next, through: last)
        let mayCopy = server.mayTrap && (server.log.work.isWritingSnapshot || server.comparison.isSumming)
        if first == last, !mayCopy, server.pace.skipsTiming() {
            apply(run)
            return UInt64(server.pace.entryNanoseconds)
        }
        let began = stopwatch()
        var spent: UInt64 = 0
        let longestRun = server.machine.longestRun
        while next <= last || run.readableBytes > 0, server.failure == nil, spent < ApplyPace.turnNanoseconds {
            if run.readableBytes == 0 { run = readEntries(of: server, from: &next, through: last) }
            let before = server.applied
            apply(run.readEntries(atMost: min(server.pace.entriesPerCall, longestRun)))
            let taken = stopwatch() - began - spent
            if mayCopy, server.pace.isStall(entries: server.applied - before, nanoseconds: taken) {
                output.warnings.append(.copiedState(server.creation.id, milliseconds: taken / 1_000_000))
            }
            server.pace.note(entries: server.applied - before, nanoseconds: taken, isProven: !server.mayTrap)
            spent += taken
        }
        if let average = server.pace.endPeriodIfDue(at: now) {
            output.events.append(.machineIsSlow(server.creation.id, nanoseconds: average))
        }
        return spent
    }

    /// Returns whether `server` has committed entries to apply, and is not waiting for a read from segments.
    func hasMoreToApply(_ server: HostedServer) -> Bool {
        server.failure == nil && !server.isStopped && server.hasMachine && !server.segmentReads.isReplaying
            && server.applied < lastToApply(of: server)
    }

    /// Returns the last index that may be applied: the last committed entry in the local log, or the entry that deletes
    /// the cluster if that entry comes first.
    private func lastToApply(of server: HostedServer) -> LogIndex {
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
    private func readEntries(of server: HostedServer, from next: inout LogIndex, through last: LogIndex) -> ByteBuffer {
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

    private func apply(
        _ slice: ByteBuffer, to server: HostedServer, isAwaited: Bool, isCompared: Bool, effects: inout Effects
    ) {
        let first = server.applied.next
        var collected: Replies?
        if isAwaited || isCompared {
            // Move the buffer out of the kernel, so that it is uniquely referenced and is filled without a
            // copy-on-write.
            swap(&collected, &replies)
            if isCompared { server.comparison.replies.begin(at: first, server.machineVersion) }
            collected?.begin(keepsReplies: isAwaited, continuing: server.comparison.replies.checksum)
        }
        do {
            (server.applied, server.appliedTerm) = try server.machine.apply(
                slice, version: &server.machineVersion, replies: &collected, effects: &effects)
        } catch {
            server.applied = max(server.applied, error.index.previous)
            halt(server, error, isLocal: error.isOfVersion)
        }
        server.counters.entriesApplied += UInt64(server.applied.next - first)
        guard let filled = collected.take() else { return }
        if isCompared { server.comparison.replies.add(through: server.applied, checksum: filled.checksum) }
        if isAwaited {
            reply(filled, from: first, for: server)
            if !server.isPlain { notify(filled, from: first, of: server) }
        }
        replies = consume filled
    }

    /// Returns the subset of `effects` that this member must execute.
    ///
    /// - Parameter areSkipped: whether the entries may have been applied before a restart, in which case only
    ///   repeatable effects are returned.
    private func due(_ effects: Effects, of server: HostedServer, areSkipped: Bool) -> Effects {
        var due = Effects()
        for effect in effects.list where !areSkipped || effect.isRepeatable {
            if server.monitors.isMember || !effect.isOfOneMember { due.add(effect) }
        }
        return due
    }
}
