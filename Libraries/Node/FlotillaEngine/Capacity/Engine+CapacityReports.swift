import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Updates this node's free capacity from the measurements of the engine's owner, and reports the capacity to
/// operators.
extension Engine {
    /// Passes the operating system's memory and disk measurements to the engine. Without measurements, the engine
    /// assumes that the disk has free space until a write fails.
    package func measured(_ measurement: SystemReading) {
        capacity.backlog.setLimit(freeBytes: measurement.disk?.freeBytes, fileBytes: configuration.logFileBytes)
        capacity.estimator.note(measurement, largestSnapshot: capacity.states.largestSnapshot, applied: appliedBytes)
    }

    /// Updates the `GrowthGate` with the capacity of all running nodes. Called by the periodic checks, after
    /// `estimateCapacity`.
    package func updateGrowthGate() {
        capacity.refusals.expire(at: now)
        let unapplied =
            capacity.gate.mayBeExceeded(byEntries: entryMemory.bytes)
            ? servers.reduce(0) { $0 + $1.unappliedGrowth } : 0
        capacity.gate.beginPeriod(unapplied: unapplied, data: capacity.states.dataBytes, at: now)
        capacity.gate.note(capacity.estimator.free)
        for peer in peers where peer.isUp { capacity.gate.note(peer.freeCapacity) }
    }

    /// Recomputes this node's free memory and disk space.
    ///
    /// - Parameters:
    ///   - provisionalBytes: The memory of the members that would be deleted instead of using the reserve.
    ///   - reclaimableBytes: The disk space of files that would be erased on demand.
    package func estimateCapacity(provisionalBytes: Int, reclaimableBytes: Int) {
        let wasTight = capacity.estimator.isDiskTight
        if wasTight, isRewritingLargeState { capacity.estimator.expectDiskSpace() }
        if capacity.estimator.isShortOfMemory, isWritingLargeSnapshot { capacity.estimator.expectMemory() }
        capacity.estimator.update(
            capacity.states, restoring: restoringBytes, provisional: provisionalBytes,
            awaited: capacity.halted.leastBytes, applied: appliedBytes, reclaimable: reclaimableBytes,
            at: now)
        guard capacity.estimator.isDiskTight, !wasTight else { return }
        for server in servers where logs.resumeReclaiming(of: server) { sweep.markActive(server.slot) }
    }

    package var restoringBytes: Int { capacity.restores?.claimedBytes ?? 0 }

    func isLargeOnDisk(_ server: HostedServer) -> Bool {
        server.liveBytes > capacity.estimator.free.disk?.smallBytes ?? 0
    }

    var isRewritingLargeState: Bool {
        jobs.values.contains { $0.work.logJob?.rewritesData == true && servers[$0.server].map(isLargeOnDisk) == true }
    }

    /// Whether a background job is writing the snapshot of a large state machine. If the job's member was deleted, its
    /// size is unknown and is assumed to be large.
    private var isWritingLargeSnapshot: Bool {
        jobs.values.contains { job in
            guard job.work.logJob?.writesSnapshot == true else { return false }
            return servers[job.server].map {
                capacity.states.peak(of: $0.slot) > capacity.estimator.plan?.smallState ?? 0
            }
                ?? true
        }
    }

    /// The memory that the engine accounts for: state machines, log entries, and client requests and responses.
    package var countedBytes: Int { capacity.states.bytes + entryMemory.bytes + answerBudget.usedBytes }

    /// The reason why large clusters on this node cannot grow, or `nil` if they can.
    package var capacityShortage: String? {
        capacity.estimator.lacksMemory ? Self.noMemory : capacity.estimator.lacksDisk ? Self.noDisk : nil
    }

    /// The disk space that large clusters must leave free.
    package var diskReserve: Int { capacity.estimator.diskReserve }

    static let noMemory = "memory-max-bytes leaves no memory for more data"
    static let noDisk = "the data disk is nearly full"

    var capacityValues: [NamedValue] {
        [
            NamedValue(.stateBytes, UInt64(capacity.states.bytes + restoringBytes)),
            NamedValue("history_bytes", UInt64(capacity.states.historyBytes)),
            NamedValue("state_max_bytes", UInt64(capacity.estimator.plan?.states ?? 0)),
            NamedValue("memory_table_max_bytes", UInt64(clamping: configuration.memoryTableBytes)),
            NamedValue("disk_reserve_bytes", UInt64(diskReserve)),
            NamedValue(.growthRefused, capacityShortage == nil ? 0 : 1),
        ] + capacity.refusals.values
    }

    /// The memory and disk space that this node has for more data.
    package var freeCapacity: FreeCapacity { capacity.estimator.free }
    /// The free disk space below which commands that add data are rejected soon.
    package var diskBytesForGrowth: Int { capacity.estimator.diskBytesForGrowth }
    /// Whether so little disk space is free that the retained files of deleted members must be erased.
    package var needsDiscardedSpace: Bool { capacity.estimator.needsDiscardedSpace }

    /// The memory that was last measured for the state of a member.
    package func countedBytes(of server: HostedServer) -> Int { capacity.states[server.slot] }
}

extension HostedServer {
    /// An estimate of how much the unapplied entries will grow the state machine. Zero unless this member is the
    /// leader.
    fileprivate var unappliedGrowth: Int {
        guard core.role == .leader, failure == nil, table.contains(applied.next) else { return 0 }
        return table.regions(from: applied.next, through: table.lastIndex).reduce(0) {
            $0 + $1.bytes.readableBytes + 256 * $1.count
        }
    }
}
