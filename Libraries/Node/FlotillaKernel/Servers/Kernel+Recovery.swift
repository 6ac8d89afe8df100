import DequeModule
import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Servers that the node finds on its disk when it starts.
extension Kernel {
    /// With a memory limit, small states come first, so that a large one can't keep them out.
    func inOrderOfRecovery(_ servers: [RecoveredServer]) -> [RecoveredServer] {
        guard capacity.estimator.plan != nil else { return servers }
        return servers.sorted { $0.files?.snapshots.newestBytes ?? 0 < $1.files?.snapshots.newestBytes ?? 0 }
    }

    /// Hosts a server again. If its machine can't be made, the server is halted; if its log contradicts itself, it is
    /// quarantined. Other servers are not affected.
    func recover(_ recovered: RecoveredServer) {
        let found = logTerms(of: recovered).map { logTerms in
            RecoveredState(
                hardState: recovered.hardState, logTerms: logTerms,
                configurations: recovered.configurations.map { ($0.index, $0.configuration) },
                commitFloor: max(recovered.snapshot.index, min(recovered.lastApplied, recovered.table.lastIndex)),
                endIndex: endOfCluster(in: recovered.table))
        }
        guard let state = found, state.inconsistency == nil else {
            return quarantine(
                LostServer(uid: recovered.creation.uid, creation: recovered.creation, damage: nil),
                because: "its Raft log is inconsistent: \(found?.inconsistency ?? "its terms decrease")")
        }
        let (machine, failure) = makeMachineOrFail(for: recovered.creation, next: recovered.lastApplied.next)
        let log = ServerLog(
            uid: recovered.creation.uid, cluster: recovered.creation.clusterID, table: recovered.table,
            files: recovered.files, policy: storagePolicies.policy(for: recovered.creation.clusterName))
        let server = host(
            recovered.creation, machine: machine, state: state, log: log,
            restart: RestartPoint(
                applied: max(recovered.lastApplied, recovered.snapshot.index), lastIndex: state.logTerms.lastIndex,
                term: state.hardState.term))
        server.leftBehind = Self.leftBehind(in: state, of: recovered.creation.clusterID)
        server.isShrinkPending = !server.leftBehind.isEmpty
        if let failure { halt(server, failure, isLocal: true) }
        server.logClock.follow(max(timeOfLastEntry(in: server.table), recovered.baseTime), at: now)
        ownClock.note(past: server.logClock.time)
        entryMemory.add(server.table)
        recoverSnapshot(recovered, for: server)
        markDirty(server)
    }

    /// Goes on from the newest snapshot. The write-ahead log gets a record of its index, unless it has one.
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

    /// Restores the machine from the snapshot that precedes the log, if there is one.
    func restoreFromSnapshot(_ server: HostedServer) {
        guard let file = server.log.floor else { return }
        server.applied = file.index
        server.appliedTerm = file.term
        guard server.failure == nil else { return }
        server.restore.markMachineMissing(afterInstallation: false)
        restoreMachine(of: server, from: file, nil)
    }

    /// The terms of a server's log; `nil` if they fall somewhere, which shows that the log is corrupt.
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

    /// Makes the machine of a server that starts again. If it can't be made, or must not apply the next entries, the
    /// result is a failure with an empty machine in its place: the server takes part in its cluster and applies
    /// nothing.
    ///
    /// - Parameter next: the entry that the failure names if the machine can't be made.
    func makeMachineOrFail(for creation: ServerCreation, next: LogIndex) -> (HostedMachine, MachineFailure?) {
        if let poison = applyMark.poison(of: creation.uid) {
            let message =
                "its node has crashed twice while entries \(poison.lowerBound) to \(poison.upperBound) were applied; "
                + "'flotilla server restart \(creation.id) --retry-apply' retries them"
            return (AbsentMachine(), MachineFailure(index: poison.lowerBound, message: message))
        }
        do throws(FlotillaError) { return (try makeMachine(for: creation), nil) } catch {
            return (AbsentMachine(), MachineFailure(index: next, message: error.message))
        }
    }

    func makeMachine(for creation: ServerCreation) throws(FlotillaError) -> HostedMachine {
        try registry.makeMachine(
            named: creation.machine,
            configuration: MachineConfiguration(
                cluster: creation.clusterName, settings: creation.machineConfiguration))
    }

    /// A server of this node, running or stopped. Jobs on files go by it, since a stopped server keeps its log and its
    /// files.
    func hosted(_ uid: ServerUID) -> HostedServer? { servers[uid] ?? stopped[uid] }

    /// Makes a server and puts it into the kernel's tables.
    func host(
        _ creation: ServerCreation, machine: HostedMachine, state: RecoveredState, log: ServerLog, restart: RestartPoint
    ) -> HostedServer {
        var core = RaftServer(
            uid: creation.uid, settings: configuration.raft, recovered: state, seed: random.next(), now: now)
        core.isGated = true
        core.setLastChoice(willingness != .willing, now: now)
        let server = HostedServer(
            slot: servers.nextSlot, creation: creation, core: core, machine: machine, log: log,
            restart: restart, answerBudget: answerBudget)
        server.mayTrap = !registry.isProven(creation.machine)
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
}
