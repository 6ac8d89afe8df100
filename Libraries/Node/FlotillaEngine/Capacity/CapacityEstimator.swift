import FlotillaConsensus
import FlotillaWire

/// The memory usage and disk space that the engine's owner, such as `NodeRuntime`, has read from the operating system.
package struct SystemReading {
    /// The resident memory of the process, or `nil` if the node shares the process with an application.
    var residentBytes: Int?
    /// The total size and the free space of the file system that contains the data directory.
    var disk: (bytes: Int, freeBytes: Int)?

    package init(residentBytes: Int? = nil, disk: (bytes: Int, freeBytes: Int)? = nil) {
        self.residentBytes = residentBytes
        self.disk = disk
    }
}

/// Estimates how much memory and disk space the clusters on this node may still use.
struct CapacityEstimator {
    /// How long a memory shortage is considered temporary while the node is freeing memory.
    private static let memoryTimeout = Duration.seconds(30)
    private static let diskTimeout = Duration.seconds(10)

    let plan: MemoryPlan?
    /// The disk space that the write-ahead log and one compaction need as working space.
    private let workingBytes: Int
    private var measurement = SystemReading()
    private var appliedAtMeasurement = 0
    private var memoryShortSince: Instant?
    private var diskShortSince: Instant?

    private(set) var free = FreeCapacity()
    /// The disk space that large clusters must leave free, so that the node can still write the snapshots and segments
    /// that reclaim deleted data.
    private(set) var diskReserve = 0

    init(_ configuration: KernelConfiguration) {
        plan = configuration.memoryPlan
        workingBytes = 2 * min(configuration.segmentMaxBytes, 1 << 30) + 4 * configuration.logFileBytes
    }

    /// Whether the free disk space is so close to `diskReserve` that members must reclaim all the space that they can.
    private(set) var isDiskTight = false

    /// The free disk space below which large clusters are about to stop growing.
    var diskBytesForGrowth: Int { diskReserve + diskReserve / 8 }

    /// Whether the files of deleted members must be erased.
    var needsDiscardedSpace: Bool {
        measurement.disk.map { $0.freeBytes < max($0.bytes / 5, diskBytesForGrowth) } ?? false
    }

    /// Whether large clusters cannot grow for lack of memory, and the node does not expect to free memory soon.
    var lacksMemory: Bool { memoryShortSince != nil && free.memory?.isFreeing == false }
    /// Whether disk space has been low for longer than a compaction could explain. The flag stays set until enough
    /// space is free again.
    private(set) var lacksDisk = false

    /// Records a new measurement, and recomputes `diskReserve`.
    ///
    /// - Parameter applied: the total size of all entries that the node has applied.
    mutating func note(_ measurement: SystemReading, largestSnapshot: Int, applied: Int) {
        self.measurement = measurement
        appliedAtMeasurement = applied
        diskReserve = measurement.disk.map { largestSnapshot + min(workingBytes, $0.bytes / 4) } ?? 0
    }

    /// Restarts the timer that measures how long disk space has been low. Called during a large snapshot or compaction,
    /// which uses disk space temporarily and frees more when it completes.
    mutating func expectDiskSpace() { diskShortSince = nil }

    var isShortOfMemory: Bool { memoryShortSince != nil }

    /// Restarts the timer that measures how long memory has been low. Called while a large snapshot is being written,
    /// because the snapshot keeps even deleted data in memory until it completes.
    mutating func expectMemory() { memoryShortSince = nil }

    /// Recomputes `free` from the sizes of the state machines and the last measurement.
    ///
    /// - Parameters:
    ///   - restoring: the memory of the state machines that are being restored from snapshots.
    ///   - provisional: the memory of the members that are deleted if they don't fit. No history is dropped for them.
    ///   - awaited: the memory that a halted member needs in order to restart.
    ///   - reclaimable: the disk space of deleted members that the node erases when it needs the space.
    mutating func update(
        _ states: StateLedger, restoring: Int, provisional: Int = 0, awaited: Int, applied: Int, reclaimable: Int = 0,
        at now: Instant
    ) {
        free.memory = memory(states, restoring: restoring, provisional: provisional, awaited: awaited, at: now)
        free.disk = disk(states, written: applied &- appliedAtMeasurement &- reclaimable, at: now)
    }

    /// Returns the size of the largest member that would fit on this node in place of a member of size `old`. Sizes are
    /// estimates, so an eighth of the space is kept free.
    func capacity(replacing old: MemberSize, storedBytes: Int, isWasteful: Bool) -> MemberSize {
        let memory = free.memory.map {
            old.memoryBytes + max($0.freeBytes / 8 * 7, min($0.smallBytes, $0.bytesWithReserve))
        }
        // If many members fill the disk together, replacing one member cannot restore the whole reserve. Therefore also
        // accept any replacement that is substantially smaller than the old member.
        let disk = measurement.disk.map {
            max(
                ($0.freeBytes + storedBytes - diskReserve) / 8 * 7, isWasteful ? storedBytes / 2 : old.diskBytes / 4 * 3
            )
        }
        return MemberSize(memoryBytes: memory ?? .max, diskBytes: disk ?? .max)
    }

    private mutating func memory(
        _ states: StateLedger, restoring: Int, provisional: Int, awaited: Int, at now: Instant
    ) -> FreeCapacity.Space? {
        guard let plan else { return nil }
        let resident = measurement.residentBytes ?? 0
        let used = states.bytes + restoring
        let free = plan.states - used
        let residentFree = plan.resident(withStates: used) - resident
        var space = FreeCapacity.Space(
            freeBytes: min(free, plan.restartLevel - states.peakBytes, residentFree),
            bytesWithReserve: min(plan.statesWithReserve - states.peakBytes, plan.residentWithReserve - resident),
            smallBytes: plan.smallState)
        space.usedBytes = used
        let lacking = states.bytes + awaited - plan.statesWithReserve
        let historyBlocksServer = awaited > 0 && lacking > 0 && lacking <= states.historyBytes
        let isUsedUp = historyBlocksServer || min(free, residentFree) < plan.states / 32
        if isUsedUp || used - provisional > plan.historyLevel {
            space.limitHistory(of: states, to: plan.history, isUsedUp: isUsedUp)
        }
        memoryShortSince = space.freeBytes < plan.states / 32 ? memoryShortSince ?? now : nil
        space.isFreeing =
            (space.historyBytes > 0 || free > space.freeBytes) && now - (memoryShortSince ?? now) < Self.memoryTimeout
        return space
    }

    private mutating func disk(_ states: StateLedger, written: Int, at now: Instant) -> FreeCapacity.Space? {
        guard let disk = measurement.disk else { return nil }
        let free = disk.freeBytes - written
        var space = FreeCapacity.Space(
            freeBytes: free - diskReserve, bytesWithReserve: free - diskReserve / 2, smallBytes: diskReserve / 128)
        space.usedBytes = states.storedBytes
        isDiskTight = space.freeBytes < (isDiskTight ? diskReserve : diskReserve / 2)
        diskShortSince = space.freeBytes < diskReserve / 16 ? diskShortSince ?? now : nil
        lacksDisk = diskShortSince.map { lacksDisk || now - $0 >= Self.diskTimeout } ?? false
        if diskShortSince != nil { space.limitHistory(of: states, to: diskReserve / 16, isUsedUp: true) }
        // If most of the disk reserve is used, expect the disk space to be freed again. Growing clusters never use that
        // much of the reserve, so the cause is a compaction or another process.
        space.isFreeing = diskShortSince.map { now - $0 < Self.diskTimeout || free < diskReserve / 4 } ?? false
        return space
    }
}

extension FreeCapacity.Space {
    /// Sets `historyBytes`, the history size above which a tree must drop its history. The largest histories are
    /// dropped first, until all histories together fit into `total`. If the node is still out of memory or disk space
    /// (`isUsedUp`), the limit drops to half of `smallBytes`. A tree with few keys then stays below `smallBytes`, the
    /// size up to which a cluster may use the node's reserve.
    fileprivate mutating func limitHistory(of states: StateLedger, to total: Int, isUsedUp: Bool) {
        if states.historyBytes > total {
            historyBytes = states.largeHistory
        } else if isUsedUp, states.hasHistory(above: smallBytes / 2) {
            historyBytes = smallBytes / 2
        }
    }
}
