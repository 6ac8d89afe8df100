import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Connects the engine's `LogStore` to the rest of the engine.
struct EngineLogHost: LogHost {
    /// The engine that owns the `LogStore`. `unowned` is safe because the engine outlives its store.
    unowned let engine: Engine

    // MARK: Facts

    var now: Instant { engine.now }

    var disk: DiskStatus {
        DiskStatus(
            isWALAtLimit: engine.walStatus.limitReached, isWALBlocked: engine.walStatus.waitingForFile,
            isTight: engine.capacity.estimator.isDiskTight, reserveBytes: engine.capacity.estimator.diskReserve,
            appliedBytes: engine.appliedBytes)
    }

    func nextRandom() -> UInt64 { engine.random.next() }

    func server(_ uid: ServerUID) -> HostedServer? { engine.servers[runningOrStopped: uid] }

    func quarantinedServer(_ uid: ServerUID) -> LostServer? { engine.servers[lost: uid] }

    func position(of server: HostedServer) -> LogPosition {
        // For a stopped member, take the durable index from its pending writes, because its Raft core treats all
        // entries as durable.
        let pending = server.pendingWrites?.entries
        return LogPosition(
            terms: server.core.logTerms, epoch: server.core.logEpoch,
            durable: pending?.durable ?? server.core.durableIndex, durableTerm: server.core.durableTerm,
            committed: server.core.commitIndex, applied: server.applied, clusterEnd: server.core.endIndex,
            isLeader: server.core.role == .leader, isDeleted: server.isObsolete, slot: server.slot)
    }

    func machineStatus(of server: HostedServer) -> MachineStatus {
        let canSnapshot = server.hasMachine && server.failure == nil && !server.snapshotRetry.isBlockedByMachine
        let expectsSnapshot = canSnapshot && !server.snapshotRetry.waitsForDiskSpace && !server.hasEnded
        return MachineStatus(
            canSnapshot: canSnapshot, bytesToSnapshot: expectsSnapshot ? engine.bytesToSnapshot(of: server) : nil,
            isRestoring: server.restore.isRunning, isStopped: server.isStopped,
            hasReplayedLog: server.applied >= server.restart.applied,
            hasShrunk: engine.capacity.states.hasShrunk(server.slot))
    }

    func liveData(of server: HostedServer) -> (bytes: Int, isFromMachine: Bool) {
        server.estimatedLiveBytes.map { ($0, true) } ?? (server.liveBytes, false)
    }

    func members(of server: HostedServer) -> [(uid: ServerUID, isUp: Bool)] {
        server.members.map { ($0.uid, $0.peer?.isUp == true) }
    }

    func follower(_ uid: ServerUID, of server: HostedServer) -> (match: LogIndex, isUp: Bool)? {
        server.core.peerOverview.first { $0.uid == uid }.map { ($0.match, $0.isUp) }
    }

    // MARK: Actions

    func start(_ work: StorageJob.Work, for uid: ServerUID, as job: LogJob) { engine.start(work, of: uid, .log(job)) }

    func append(_ record: WALRecord) { engine.output.records.append(record) }

    func send(_ message: LogMessage, from server: HostedServer) {
        switch message {
        case .offer(let name, let member):
            let offer = InstallSnapshot(term: server.core.term, index: name.index, indexTerm: name.term)
            engine.send(.installSnapshot(offer), from: server, to: member)
        case .chunkRequest(let request):
            if let peer = server.peer(of: request.address.target) { engine.send(.snapshotRequest(request), to: peer) }
        case .chunk(let part, let node): engine.peersByID[node]?.window.wait(.snapshotPart(part))
        case .entriesRequest(let request):
            if let peer = server.peer(of: request.address.target) { engine.send(.entriesRequest(request), to: peer) }
        }
    }

    func step(_ server: HostedServer, _ event: Event) { engine.step(server, event) }

    func sealBatch(of server: HostedServer) { engine.seal(server) }

    func releaseMemory(of server: HostedServer) { engine.releaseMemory(of: server) }

    func wake(_ server: HostedServer) { engine.markDirty(server) }

    func takeSnapshotSoon(of server: HostedServer) { engine.takeSnapshotSoon(of: server) }

    func report(_ event: LogEvent, of server: HostedServer) { engine.handle(event, of: server) }

    func endNode(because error: StorageError) { engine.endNode(because: error) }
}

extension LogSettings {
    init(_ node: KernelConfiguration) {
        self.init(
            flushBytes: node.flushBytes, logFilesBehind: node.logFilesBehind, extraLogFiles: node.extraLogFiles,
            serversPerExtraLogFile: node.serversPerExtraLogFile, carryBytes: node.carryBytes,
            carriedBytesPerFile: node.carriedBytesPerFile, snapshotBytes: node.snapshotBytes,
            reclaimInterval: node.reclaimInterval, logTailBytes: node.logTailBytes,
            memoryTailBytes: node.memoryTailBytes, incomingSnapshots: node.incomingSnapshots,
            minorCompactions: node.minorCompactions)
    }
}
