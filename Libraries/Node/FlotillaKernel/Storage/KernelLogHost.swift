import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Connects the kernel's `LogStore` to the rest of the kernel.
struct KernelLogHost: LogHost {
    /// The kernel that owns the `LogStore`. `unowned` is safe because the kernel outlives its store.
    unowned let kernel: Kernel

    // MARK: Facts

    var now: Instant { kernel.now }

    var disk: DiskStatus {
        DiskStatus(
            isWALAtLimit: kernel.walStatus.limitReached, isWALBlocked: kernel.walStatus.waitingForFile,
            isTight: kernel.capacity.estimator.isDiskTight, reserveBytes: kernel.capacity.estimator.diskReserve,
            appliedBytes: kernel.appliedBytes)
    }

    func nextRandom() -> UInt64 { kernel.random.next() }

    func server(_ uid: ServerUID) -> HostedServer? { kernel.servers[runningOrStopped: uid] }

    func quarantinedServer(_ uid: ServerUID) -> LostServer? { kernel.servers[lost: uid] }

    func position(of server: HostedServer) -> LogPosition {
        // For a stopped member, take the durable index from its pending writes, because its Raft core treats all
        // entries as durable.
        let pending = server.isStopped ? kernel.stops.pendingWrites[server.uid]?.entries : nil
        return LogPosition(
            terms: server.core.logTerms, epoch: server.core.logEpoch,
            durable: pending?.durable ?? server.core.durableIndex, durableTerm: server.core.durableTerm,
            committed: server.core.commitIndex, applied: server.applied, clusterEnd: server.core.endIndex,
            isLeader: server.core.role == .leader, isDeleted: server.isObsolete, slot: server.slot)
    }

    func machineStatus(of server: HostedServer) -> MachineStatus {
        let canSnapshot = server.hasMachine && server.failure == nil && !server.snapshotRetry.isBlockedByMachine
        let expectsSnapshot = canSnapshot && !server.snapshotRetry.waitsForDiskSpace && server.ending == nil
        return MachineStatus(
            canSnapshot: canSnapshot, bytesToSnapshot: expectsSnapshot ? kernel.bytesToSnapshot(of: server) : nil,
            isRestoring: server.restore.isRunning, isStopped: server.isStopped,
            hasReplayedLog: server.applied >= server.restart.applied,
            hasShrunk: kernel.capacity.states.hasShrunk(server.slot))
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

    func start(_ work: StorageJob.Work, for uid: ServerUID, as job: LogJob) { kernel.start(work, of: uid, .log(job)) }

    func append(_ record: WALRecord) { kernel.output.records.append(record) }

    func send(_ message: LogMessage, from server: HostedServer) {
        switch message {
        case .offer(let name, let member):
            let offer = InstallSnapshot(term: server.core.term, index: name.index, indexTerm: name.term)
            kernel.send(.installSnapshot(offer), from: server, to: member)
        case .chunkRequest(let request):
            if let peer = server.peer(of: request.address.target) { kernel.send(.snapshotRequest(request), to: peer) }
        case .chunk(let part, let node): kernel.peersByID[node]?.window.wait(.snapshotPart(part))
        case .entriesRequest(let request):
            if let peer = server.peer(of: request.address.target) { kernel.send(.entriesRequest(request), to: peer) }
        }
    }

    func step(_ server: HostedServer, _ event: Event) { kernel.step(server, event) }

    func sealBatch(of server: HostedServer) { kernel.seal(server) }

    func releaseMemory(of server: HostedServer) { kernel.releaseMemory(of: server) }

    func wake(_ server: HostedServer) { kernel.markDirty(server) }

    func takeSnapshotSoon(of server: HostedServer) { kernel.takeSnapshotSoon(of: server) }

    func report(_ event: LogEvent, of server: HostedServer) { kernel.handle(event, of: server) }

    func endNode(because error: StorageError) { kernel.endNode(because: error) }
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
