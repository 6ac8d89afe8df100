import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Applies committed entries to the machines.
extension Kernel {
    /// Applies committed entries, up to a limit for this turn. Those that are not in memory are read from segments
    /// first.
    ///
    /// - Returns: whether more can be applied at once.
    func applyCommitted(_ server: HostedServer) -> Bool {
        guard server.failure == nil, server.hasMachine else { return false }
        let target = lastToApply(of: server)
        guard server.applied < target else {
            answerReads(of: server)
            takeSnapshotIfDue(of: server)
            return false
        }
        let first = server.applied.next
        // Effects of entries that may have been applied before the restart are skipped run by run, so a run ends there.
        let effectsSkippedThrough = server.effectsSkippedThrough
        var end = first <= effectsSkippedThrough ? min(target, effectsSkippedThrough) : target
        let isCompared = isCompared(server)
        if isCompared { end = min(end, endOfComparedRange(from: first, by: server)) }
        var (slices, last) = slicesToApply(of: server, through: end)
        guard !slices.isEmpty else {
            readForReplay(of: server, through: end)
            return false
        }
        // What is asked of a node before its member has joined is not for that member, so the run ends there.
        let joined = entryOfJoining(server, in: slices)
        if let joined, joined < last { (slices, last) = slicesToApply(of: server, through: joined) }
        var effects = Effects()
        let isAwaited =
            server.pending.mayWait(from: first, through: end)
            || server.monitors.notifications.first.map { $0.index <= end } ?? false
        applyMark.begin(server.uid, from: first, through: last)
        applyForOneTurn(slices, to: server) { part in
            server.storage.bytesSinceSnapshot += part.readableBytes
            appliedBytes &+= part.readableBytes
            apply(
                part, to: server, isAwaited: isAwaited, isCompared: isCompared,
                skipsEffects: first <= effectsSkippedThrough, effects: &effects)
        }
        applyMark.end(server.uid, through: server.applied)
        if let joined, server.applied >= joined { server.monitors.isMember = true }
        server.commitClock.applied(through: server.applied, at: now, into: &commitLatency)
        // Before the effects: their messages go to clients that were heard before their sessions were known here.
        if !server.sessions.earlyKeepAlives.isEmpty { attachEarlyClients(of: server) }
        answerReads(of: server)
        if server.machine.hasAux { tellAux(.applied, of: server) }
        issue(effects, of: server)
        rejectAbandonedReplies(of: server)
        // A machine that has just failed will not send its late replies.
        if let failure = server.failure { rejectLateReplies(of: server, refusalOfPending(by: server, failure)) }
        if server.isVersionUndecided { raiseVersion(of: server) }
        notifySessionMonitors(of: server)
        releaseMemory(of: server)
        if isCompared, server.failure == nil { compare(server) }
        takeSnapshotIfDue(of: server)
        return hasMoreToApply(server)
    }

    /// Passes entries to `apply`, a few at a time, until the machine has had its time of this turn or has halted.
    private func applyForOneTurn(_ slices: [ByteBuffer], to server: HostedServer, _ apply: (ByteBuffer) -> Void) {
        let began = stopwatch()
        var spent: UInt64 = 0
        turn: for var slice in slices {
            while slice.readableBytes > 0 {
                guard server.failure == nil, spent < ApplyPace.turnNanoseconds else { break turn }
                let before = server.applied
                apply(slice.readEntries(atMost: server.pace.entriesPerCall))
                let taken = stopwatch() - began - spent
                server.pace.note(entries: server.applied - before, nanoseconds: taken, isProven: !server.mayTrap)
                spent += taken
            }
        }
        if let average = server.pace.endPeriodIfDue(at: now) {
            output.events.append(.machineIsSlow(server.creation.id, nanoseconds: average))
        }
    }

    /// Whether there are entries to apply for which no read from segments is under way.
    func hasMoreToApply(_ server: HostedServer) -> Bool {
        server.failure == nil && !server.isStopped && server.hasMachine && !server.storage.isReplaying
            && server.applied < lastToApply(of: server)
    }

    /// The last committed entry that is in the table, or the end of the cluster if that comes first.
    private func lastToApply(of server: HostedServer) -> LogIndex {
        let last = min(server.core.commitIndex, server.table.lastIndex)
        return min(last, server.core.endIndex ?? last)
    }

    /// The next entries, from memory or as they were read from segments, and the index of the last. None if they must
    /// be read first.
    private func slicesToApply(
        of server: HostedServer, through end: LogIndex
    ) -> (slices: [ByteBuffer], last: LogIndex) {
        let first = server.applied.next
        if server.table.contains(first) {
            server.storage.replay = []
            let through = server.table.extent(
                from: first, through: end, bytes: configuration.applyBytesPerTurn
            ).through
            return (server.table.slices(from: first, through: through), through)
        }
        while let region = server.storage.replay.first, region.last < first { server.storage.replay.removeFirst() }
        guard let region = server.storage.replay.first, region.first <= first else { return ([], end) }
        let last = min(region.last, end)
        return ([region.slice(from: first, through: last)], last)
    }

    private func apply(
        _ slice: ByteBuffer, to server: HostedServer, isAwaited: Bool, isCompared: Bool, skipsEffects: Bool,
        effects: inout Effects
    ) {
        let first = server.applied.next
        var collected: Replies?
        if isAwaited || isCompared {
            // The kernel gives up its own reference, so that the memory is filled in place and not copied.
            swap(&collected, &replies)
            if isCompared { server.comparison.replies.begin(at: first, server.machineVersion) }
            collected?.begin(keepsReplies: isAwaited, continuing: server.comparison.replies.checksum)
        }
        var issued = Effects()
        do {
            (server.applied, server.appliedTerm) = try server.machine.apply(
                slice, version: &server.machineVersion, replies: &collected, effects: &issued)
        } catch {
            server.applied = max(server.applied, error.index.previous)
            halt(server, error, isLocal: error.isOfVersion)
        }
        server.counters.entriesApplied += UInt64(server.applied.next - first)
        if !issued.skipped.isEmpty { noteSkipped(issued.skipped, by: server) }
        let isOthers = !server.monitors.isMember
        for effect in issued.list where !skipsEffects || effect.isRepeatable {
            if isOthers, effect.isOfOneMember { continue }
            effects.add(effect)
        }
        if let collected = consume collected {
            if isCompared { server.comparison.replies.add(through: server.applied, checksum: collected.checksum) }
            if isAwaited {
                reply(collected, from: first, for: server)
                notify(collected, from: first, of: server)
            }
            replies = collected
        }
    }
}
