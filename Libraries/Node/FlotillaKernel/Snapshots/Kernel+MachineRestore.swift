import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Restores machines from snapshots.
extension Kernel {
    /// Starts to restore the machine of a server from a snapshot.
    ///
    /// - Parameter metadata: that of a snapshot from another member; `nil` for an own one.
    func restoreMachine(of server: HostedServer, from file: SnapshotFile, _ metadata: SnapshotMetadata?) {
        if let failure = server.failure, capacity.halted.contains(server.slot) {
            return haltWithoutMachine(server, file, metadata, because: failure)
        }
        let restorer: MachineRestorer
        do throws(FlotillaError) {
            restorer = try registry.restoreMachine(
                named: server.creation.machine,
                configuration: MachineConfiguration(
                    cluster: server.creation.clusterName, settings: server.creation.machineConfiguration))
            try dropState(of: server, for: file)
        } catch {
            let next = (metadata?.index ?? server.applied).next
            return haltWithoutMachine(
                server, file, metadata, because: MachineFailure(index: next, message: error.message))
        }
        server.restore.begin(from: file)
        checkFitnessToLead(of: server)
        let claim =
            server.isCatalogue
            ? nil : capacity.restores.map { RestoreBudget.Claim(for: Int(clamping: file.bytes), in: $0) }
        start(
            .restore(file) { piece in try restorer.receive(piece, within: claim) }, of: server.uid,
            .restore(restorer, file, metadata, claim))
    }

    /// With a memory limit, a shipped machine gives up its state before a newer one is restored, so that the two need not
    /// fit side by side. Other machines may need theirs for `snapshotInstalled`.
    private func dropState(of server: HostedServer, for file: SnapshotFile) throws(FlotillaError) {
        guard capacity.estimator.plan != nil, !server.mayTrap, mayHaltForMemory(server), file.index > server.applied
        else {
            return
        }
        setMachine(try makeMachine(for: server.creation), of: server)
    }

    /// - Throws: `machine` if the machine refuses the snapshot after all its pieces.
    func restored(
        _ restorer: MachineRestorer, of version: MachineVersion, from file: SnapshotFile, _ metadata: SnapshotMetadata?,
        for server: HostedServer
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
        if case let fields = machine.lostFields, !fields.isEmpty {
            server.counters.lostFields += UInt64(fields.count)
            output.warnings.append(.lostFields(server.creation.id, fields))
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

    /// Installs a snapshot from another member that the disk refuses to read. The log is replaced all the same, and the
    /// server goes on as with an own snapshot that can't be read.
    ///
    /// - Returns: `false` if the machine has applied more by now, and needs no snapshot.
    func installUnread(_ file: SnapshotFile, _ metadata: SnapshotMetadata, for server: HostedServer) -> Bool {
        let isNeeded = file.index > server.applied
        if isNeeded {
            server.restore.markMachineMissing(afterInstallation: true)
            checkFitnessToLead(of: server)
        }
        install(server.machine, file, metadata, for: server)
        return isNeeded
    }

    /// Halts a server whose machine can't be restored from a snapshot.
    ///
    /// If the snapshot came from another member, the log is replaced all the same. The server then stores the entries
    /// that the others send, and the log files of its node can be released.
    func haltWithoutMachine(
        _ server: HostedServer, _ file: SnapshotFile, _ metadata: SnapshotMetadata?, because failure: MachineFailure
    ) {
        if server.failure == nil { halt(server, failure, isLocal: true) }
        if let metadata { install(AbsentMachine(), file, metadata, for: server) }
    }
}

extension MachineRestorer {
    /// Takes the next piece of a snapshot's file, or `nil` at its end.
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
