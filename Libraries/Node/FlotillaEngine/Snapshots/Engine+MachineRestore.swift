import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Restores state machines from snapshots.
extension Engine {
    /// Starts a background job that restores the member's state machine from a snapshot.
    ///
    /// - Parameter metadata: The metadata of a snapshot that was received from another member, or `nil` for the
    ///   member's own snapshot.
    func restoreMachine(of server: HostedServer, from file: SnapshotFile, _ metadata: SnapshotMetadata?) {
        if let failure = server.failure, capacity.halted.contains(server.slot) {
            return haltWithoutMachine(server, file, metadata, because: failure)
        }
        let restorer: MachineRestorer
        do throws(FlotillaError) {
            restorer = try makeRestorer(for: server.creation)
            try dropState(of: server, for: file)
        } catch {
            let next = (metadata?.index ?? server.applied).next
            return haltWithoutMachine(
                server, file, metadata, because: MachineFailure(index: next, message: error.message))
        }
        server.restore.begin(from: file)
        checkFitnessToLead(of: server)
        let claim = claim(for: file, of: server)
        start(
            .restore(file) { piece in try restorer.receive(piece, within: claim) }, of: server.uid,
            .restore(restorer, file, metadata, claim))
    }

    /// If the node has a memory limit, discards the state of a built-in state machine before a newer snapshot is
    /// restored, so that both states need not fit in memory together. An application's state machine keeps its old
    /// state, which `snapshotInstalled` may need.
    private func dropState(of server: HostedServer, for file: SnapshotFile) throws(FlotillaError) {
        guard capacity.estimator.plan != nil, !server.mayTrap, mayHaltForMemory(server), file.index > server.applied
        else {
            return
        }
        setMachine(try makeMachine(for: server.creation), of: server)
    }

    /// Starts a job that keeps a copy of a snapshot from which a restore has discarded fields. The restore continues
    /// when the copy is durable.
    ///
    /// - Returns: `false` if no field was discarded.
    /// - Throws: An error with the code `machine` if the state machine has renamed a discarded field.
    func keepIfFieldsAreLost(
        by restorer: MachineRestorer, declared: DeclaredFields?, _ file: SnapshotFile, _ metadata: SnapshotMetadata?,
        for server: HostedServer
    ) throws(StorageError) -> Bool {
        guard let lost = restorer.lostFields, !lost.names.isEmpty else { return false }
        do throws(WireError) { if let declared { try lost.rejectAccidents(since: declared) } } catch {
            throw StorageError(.machine, "the state machine rejects it: \(error.message)")
        }
        let order = DiscardOrder(
            creation: server.creation, last: (file.index, file.term), firstInMemory: file.index.next, entries: [],
            time: timeOfFleet().upperBound)
        start(.keepSnapshot(file, order, fields: lost.names), of: server.uid, .restore(restorer, file, metadata, nil))
        return true
    }

    /// Finishes a restore after the whole snapshot has been read, and gives the member the restored state machine.
    ///
    /// - Parameter copy: The directory with a copy of the snapshot, if the restore has discarded fields.
    /// - Throws: An error with the code `machine` if the state machine rejects the complete snapshot.
    func restored(
        _ restorer: MachineRestorer, of version: MachineVersion, from file: SnapshotFile, _ metadata: SnapshotMetadata?,
        copy: String?, for server: HostedServer
    ) throws(StorageError) {
        let machine: HostedMachine
        do throws(WireError) { machine = try restorer.finish() } catch {
            throw StorageError(.machine, "the state machine rejects it: \(error.message)")
        }
        let owesInstallNotice = server.restore.owesInstallNotice
        server.restore.succeed()
        checkFitnessToLead(of: server)
        guard machine.versions.contains(version) else {
            let next = (metadata?.index ?? server.applied).next
            return haltWithoutMachine(
                server, file, metadata, because: MachineFailure(index: next, needs: version, of: machine.versions))
        }
        if let copy, let fields = machine.lostFields?.descriptions {
            server.counters.lostFields += UInt64(fields.count)
            output.events.append(.lostFields(server.creation.id, fields, keptAt: copy))
        }
        if let metadata {
            install(machine, file, metadata, for: server)
        } else {
            let old = server.machine
            setMachine(machine, of: server)
            server.machineVersion = version
            if owesInstallNotice { notifyInstalled(server, replacing: old) }
        }
    }

    /// Installs a snapshot from another member that cannot be read back because of a file system error. The Raft log is
    /// replaced anyway, and the member continues as if its own snapshot were unreadable.
    ///
    /// - Returns: `false` if the state machine has already applied the snapshot's index, and does not need the
    ///   snapshot.
    func installUnread(_ file: SnapshotFile, _ metadata: SnapshotMetadata, for server: HostedServer) -> Bool {
        let isNeeded = file.index > server.applied
        if isNeeded {
            server.restore.markMachineMissing(afterInstallation: true)
            checkFitnessToLead(of: server)
        }
        install(server.machine, file, metadata, for: server)
        return isNeeded
    }

    /// Halts a member whose state machine cannot be restored from a snapshot.
    ///
    /// If the snapshot came from another member, the Raft log is replaced anyway. The member can then store the entries
    /// that the leader sends, and its node can release old write-ahead log files.
    func haltWithoutMachine(
        _ server: HostedServer, _ file: SnapshotFile, _ metadata: SnapshotMetadata?, because failure: MachineFailure
    ) {
        if server.failure == nil { halt(server, failure, isLocal: true) }
        if let metadata { install(AbsentMachine(), file, metadata, for: server) }
    }

    /// Returns the claim that limits the memory of the state that is read from `file`, or `nil` if there is no limit.
    private func claim(for file: SnapshotFile, of server: HostedServer) -> RestoreBudget.Claim? {
        guard !server.isCatalogue, let budget = capacity.restores else { return nil }
        let bytes = Int(clamping: file.bytes)
        guard let available = delegate.memoryForSnapshot(of: server) else { return .init(for: bytes, in: budget) }
        return .init(for: bytes, in: budget, spareBytes: budget.spareBytes(afterAdding: available))
    }
}

extension MachineRestorer {
    /// Processes the next part of a snapshot file. `piece` is `nil` at the end of the file.
    fileprivate func receive(_ piece: SnapshotPiece?, within claim: RestoreBudget.Claim?) throws(WireError) {
        switch piece {
        case nil: try complete()
        case .live: break
        case .session(let bytes): try restoreSessions(bytes)
        case .state(let bytes):
            try restore(bytes)
            guard let claim, let size = estimatedMemoryBytes, !claim.grow(to: size, afterReading: bytes.readableBytes)
            else { break }
            discard()
            throw WireError(.limit, "the state does not fit into memory-max-bytes")
        }
    }
}
