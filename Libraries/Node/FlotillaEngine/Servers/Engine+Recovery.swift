import DequeModule
import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Recovers the members that the node finds on disk at startup.
extension Engine {
    /// Returns the members in the order in which to recover them. With a memory limit, members with small snapshots
    /// come first, so that one large state cannot use the memory that the small states need.
    package func inOrderOfRecovery(_ servers: [RecoveredServer]) -> [RecoveredServer] {
        guard capacity.estimator.plan != nil else { return servers }
        return servers.sorted { $0.files?.snapshots.newestBytes ?? 0 < $1.files?.snapshots.newestBytes ?? 0 }
    }

    /// Starts a member that was found on disk. The member is halted if its state machine cannot be created.
    ///
    /// - Parameter prepare: Receives the member and its Raft state before the engine adds the member.
    /// - Returns: The inconsistency in the member's Raft log that has prevented the start, or `nil` if there is none.
    package func recover(_ recovered: RecoveredServer, prepare: (HostedServer, RecoveredState) -> Void) -> String? {
        let found = logTerms(of: recovered).map { logTerms in
            RecoveredState(
                hardState: recovered.hardState, logTerms: logTerms,
                configurations: recovered.configurations.map { ($0.index, $0.configuration) },
                commitFloor: max(recovered.snapshot.index, min(recovered.lastApplied, recovered.table.lastIndex)),
                endIndex: endOfCluster(in: recovered.table))
        }
        guard let state = found, state.inconsistency == nil else {
            return found?.inconsistency ?? "its terms decrease"
        }
        let (machine, failure) = makeMachineOrFail(for: recovered.creation, next: recovered.lastApplied.next)
        let log = ServerLog(
            uid: recovered.creation.uid, cluster: recovered.creation.clusterID, table: recovered.table,
            files: recovered.files, policy: storagePolicies.policy(for: recovered.creation.clusterName))
        let server = host(
            recovered.creation, machine: machine, state: state, log: log,
            restart: RestartPoint(
                applied: max(recovered.lastApplied, recovered.snapshot.index), lastIndex: state.logTerms.lastIndex,
                term: state.hardState.term),
            prepare: { prepare($0, state) })
        if let failure { halt(server, failure, isLocal: true) }
        server.logClock.follow(max(timeOfLastEntry(in: server.table), recovered.baseTime), at: now)
        ownClock.note(past: server.logClock.time)
        entryMemory.add(server.table)
        recoverDistrust(of: server)
        recoverSnapshot(recovered, for: server)
        markDirty(server)
        return nil
    }

    /// Starts restoring a recovered member from its newest snapshot. Also records the snapshot's index in the
    /// write-ahead log if that record is missing.
    private func recoverSnapshot(_ recovered: RecoveredServer, for server: HostedServer) {
        let name = recovered.snapshot
        guard name.index > .zero else { return }
        server.applied = name.index
        server.appliedTerm = name.term
        if recovered.snapshotFloor?.index != name.index {
            if recovered.table.lastIndex == name.index {
                output.records.append(.truncated(server.uid, from: name.index.next))
            }
            output.records.append(.snapshotFloor(server.uid, name.index, name.term))
        }
        restoreFromSnapshot(server)
    }

    /// Restores the member's state machine from the snapshot that precedes its Raft log, if there is such a snapshot.
    func restoreFromSnapshot(_ server: HostedServer) {
        guard let file = server.log.floor else { return }
        server.applied = file.index
        server.appliedTerm = file.term
        guard server.failure == nil else { return }
        server.restore.markMachineMissing(afterInstallation: false)
        restoreMachine(of: server, from: file, nil)
    }

    /// Returns the terms of a recovered member's log entries, or `nil` if the terms decrease anywhere, which means that
    /// the log is corrupted.
    private func logTerms(of recovered: RecoveredServer) -> LogTerms? {
        let runs = recovered.termRuns
        let base = recovered.snapshot
        var terms = LogTerms(baseIndex: base.index, baseTerm: base.term)
        for (position, run) in runs.enumerated() {
            let end = position + 1 < runs.count ? runs[position + 1].first : recovered.table.lastIndex.next
            let first = max(run.first, base.index.next)
            guard first < end else { continue }
            guard run.term >= terms.lastTerm else { return nil }
            terms.append(count: end - first, term: run.term)
        }
        return terms
    }

    private func timeOfLastEntry(in table: MemoryTable) -> UInt64 {
        guard table.lastIndex >= table.firstIndex, table.lastIndex > .zero,
            let bytes = table.slices(from: table.lastIndex, through: table.lastIndex).first
        else { return 0 }
        return bytes.withUnsafeReadableBytes { bytes in
            bytes.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) }?.time ?? 0
        }
    }

    /// Creates a running member and adds the member to the engine's tables.
    func host(
        _ creation: ServerCreation, machine: HostedMachine, state: RecoveredState, log: ServerLog,
        restart: RestartPoint,
        prepare: (HostedServer) -> Void
    ) -> HostedServer {
        var core = RaftServer(
            uid: creation.uid, settings: configuration.raft, recovered: state, seed: random.next(), now: now)
        core.isGated = true
        core.setLastChoice(isLastChoice, now: now)
        let server = HostedServer(
            slot: servers.nextSlot, creation: creation, core: core, machine: machine, log: log,
            restart: restart, answerBudget: answerBudget)
        if !registry.isProven(creation.machine) { server.gate = gate }
        prepare(server)
        servers.insert(server)
        measureState(of: server)
        sweep.markActive(server.slot)
        refreshMembers(of: server)
        queueRole(.recovered, of: server)
        queueRole(.follower, of: server)
        if disk.isStalled { step(server, .unfitToLead(true)) }
        arm(server)
        return server
    }

    /// Returns the index of the `endOfLife` entry in a recovered log, or `nil` if there is none. Searches backwards,
    /// because only the no-op entries of later leaders can follow that entry.
    private func endOfCluster(in table: MemoryTable) -> LogIndex? {
        var index = table.lastIndex
        while index >= table.firstIndex, index > .zero, let entry = table.entry(at: index) {
            switch entry.withUnsafeReadableBytes({ $0.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) } })?.kind
            {
            case .endOfLife: return index
            case .noop: index = index.previous
            default: return nil
            }
        }
        return nil
    }

    /// Hands the old files of the write-ahead log to the members, after the last call of `recover`.
    package func finishRecovery(of recovered: RecoveredNode) {
        counters.serversRecovered = UInt64(recovered.servers.count { !$0.creation.clusterName.isCatalogue })
        logs.logFilesClosed(recovered.closedFiles)
    }
}
