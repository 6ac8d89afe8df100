import FlotillaConsensus
import FlotillaWire

/// What the owner of a kernel has measured.
package struct SystemReading {
    /// `nil` if the process is not the node's alone.
    var residentBytes: Int?
    /// The disk of the data directory.
    var disk: (bytes: Int, freeBytes: Int)?

    package init(residentBytes: Int? = nil, disk: (bytes: Int, freeBytes: Int)? = nil) {
        self.residentBytes = residentBytes
        self.disk = disk
    }
}

/// Estimates how much memory and disk space the clusters on this node may still use.
struct CapacityEstimator {
    /// For how long a shortage counts as passing while the node frees room.
    private static let memoryPatience = Duration.seconds(30)
    private static let diskPatience = Duration.seconds(10)

    let plan: MemoryPlan?
    /// What the log and a compaction need on disk.
    private let workingBytes: Int
    private var measurement = SystemReading()
    private var appliedAtMeasurement = 0
    private var memoryShortSince: Instant?
    private var diskShortSince: Instant?

    private(set) var free = FreeCapacity()
    /// The disk space that large clusters must leave free, so that deleting still makes room.
    private(set) var diskReserve = 0

    init(_ configuration: KernelConfiguration) {
        plan = configuration.memoryPlan
        workingBytes = 2 * min(configuration.segmentMaxBytes, 1 << 30) + 4 * configuration.logFileBytes
    }

    /// Whether the disk is so near its reserve that servers give back all the space that they can.
    private(set) var isDiskTight = false

    /// Whether large clusters are refused, and the node does not expect more room.
    var lacksMemory: Bool { memoryShortSince != nil && free.memory?.isFreeing == false }
    /// Whether disk space has been short for longer than a compaction explains. It stays set until space is free again.
    private(set) var lacksDisk = false

    /// - Parameter applied: the bytes of all entries that the node has applied.
    mutating func note(_ measurement: SystemReading, largestSnapshot: Int, applied: Int) {
        self.measurement = measurement
        appliedAtMeasurement = applied
        diskReserve = measurement.disk.map { largestSnapshot + min(workingBytes, $0.bytes / 4) } ?? 0
    }

    /// A large snapshot or compaction takes disk space, and frees more when it ends.
    mutating func expectDiskSpace() { diskShortSince = nil }

    var isShortOfMemory: Bool { memoryShortSince != nil }

    /// A snapshot keeps the state that it writes in memory, even what is deleted meanwhile.
    mutating func expectMemory() { memoryShortSince = nil }

    /// - Parameters:
    ///   - restoring: the memory of states that are being restored.
    ///   - awaited: the memory that a halted server waits for.
    mutating func update(_ states: StateLedger, restoring: Int, awaited: Int, applied: Int, at now: Instant) {
        free.memory = memory(states, restoring: restoring, awaited: awaited, at: now)
        free.disk = disk(states, written: applied &- appliedAtMeasurement, at: now)
    }

    /// The largest member that fits in place of an existing member. Sizes are estimates, so an eighth is kept free.
    func capacity(replacing old: MemberSize, storedBytes: Int, isWasteful: Bool) -> MemberSize {
        let memory = free.memory.map {
            old.memoryBytes + max($0.freeBytes / 8 * 7, min($0.smallBytes, $0.bytesWithReserve))
        }
        // If many members fill the disk together, none of them frees the whole reserve. Each that has shrunk contributes.
        let disk = measurement.disk.map {
            max(
                ($0.freeBytes + storedBytes - diskReserve) / 8 * 7, isWasteful ? storedBytes / 2 : old.diskBytes / 4 * 3
            )
        }
        return MemberSize(memoryBytes: memory ?? .max, diskBytes: disk ?? .max)
    }

    private mutating func memory(
        _ states: StateLedger, restoring: Int, awaited: Int, at now: Instant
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
        let lacking = states.bytes + awaited - plan.statesWithReserve
        let historyBlocksServer = awaited > 0 && lacking > 0 && lacking <= states.historyBytes
        let isUsedUp = historyBlocksServer || min(free, residentFree) < plan.states / 32
        if isUsedUp || used > plan.historyLevel { space.limitHistory(of: states, to: plan.history, isUsedUp: isUsedUp) }
        memoryShortSince = space.freeBytes < plan.states / 32 ? memoryShortSince ?? now : nil
        space.isFreeing =
            (space.historyBytes > 0 || free > space.freeBytes) && now - (memoryShortSince ?? now) < Self.memoryPatience
        return space
    }

    private mutating func disk(_ states: StateLedger, written: Int, at now: Instant) -> FreeCapacity.Space? {
        guard let disk = measurement.disk else { return nil }
        let free = disk.freeBytes - written
        var space = FreeCapacity.Space(
            freeBytes: free - diskReserve, bytesWithReserve: free - diskReserve / 2, smallBytes: diskReserve / 128)
        isDiskTight = space.freeBytes < (isDiskTight ? diskReserve : diskReserve / 2)
        diskShortSince = space.freeBytes < diskReserve / 16 ? diskShortSince ?? now : nil
        lacksDisk = diskShortSince.map { lacksDisk || now - $0 >= Self.diskPatience } ?? false
        if diskShortSince != nil { space.limitHistory(of: states, to: diskReserve / 16, isUsedUp: true) }
        // Growth alone never takes most of the reserve. A compaction or another program has, and may give it back.
        space.isFreeing = diskShortSince.map { now - $0 < Self.diskPatience || free < diskReserve / 4 } ?? false
        return space
    }
}

extension FreeCapacity.Space {
    /// The largest histories go first. If that is not enough, each tree keeps so little that one with few keys counts as small.
    fileprivate mutating func limitHistory(of states: StateLedger, to total: Int, isUsedUp: Bool) {
        if states.historyBytes > total {
            historyBytes = states.largeHistory
        } else if isUsedUp, states.hasHistory(above: smallBytes / 2) {
            historyBytes = smallBytes / 2
        }
    }
}
