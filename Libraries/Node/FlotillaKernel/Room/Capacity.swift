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

/// Works out how much the clusters on this node may grow.
struct Capacity {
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

    private(set) var room = Room()
    /// The disk space that large clusters must leave free, so that deleting still makes room.
    private(set) var diskReserve = 0

    init(_ configuration: KernelConfiguration) {
        plan = configuration.memoryPlan
        workingBytes = 2 * min(configuration.segmentMaxBytes, 1 << 30) + 4 * configuration.logFileBytes
    }

    /// Whether the disk is so near its reserve that servers give back all the space that they can.
    private(set) var isDiskTight = false

    /// Whether large clusters are refused, and the node does not expect more room.
    var lacksMemory: Bool { memoryShortSince != nil && room.memory?.isFreeing == false }
    var lacksDisk: Bool { diskShortSince != nil && room.disk?.isFreeing == false }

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
        room.memory = memory(states, restoring: restoring, awaited: awaited, at: now)
        room.disk = disk(states, written: applied &- appliedAtMeasurement, at: now)
    }

    private mutating func memory(_ states: StateLedger, restoring: Int, awaited: Int, at now: Instant) -> Room.Space? {
        guard let plan else { return nil }
        let resident = measurement.residentBytes ?? 0
        let used = states.bytes + restoring
        let free = plan.states - used
        var space = Room.Space(
            freeBytes: min(free, plan.restartLevel - states.peakBytes, plan.resident - resident),
            bytesWithReserve: min(plan.statesWithReserve - states.peakBytes, plan.residentWithReserve - resident),
            smallBytes: plan.smallState)
        let lacking = states.bytes + awaited - plan.statesWithReserve
        let historyBlocksServer = awaited > 0 && lacking > 0 && lacking <= states.historyBytes
        if used > plan.historyLevel || historyBlocksServer {
            space.limitHistory(of: states, to: plan.history, isUsedUp: historyBlocksServer || free < plan.states / 32)
        }
        memoryShortSince = space.freeBytes < plan.states / 32 ? memoryShortSince ?? now : nil
        space.isFreeing =
            (space.historyBytes > 0 || free > space.freeBytes) && now - (memoryShortSince ?? now) < Self.memoryPatience
        return space
    }

    private mutating func disk(_ states: StateLedger, written: Int, at now: Instant) -> Room.Space? {
        guard let disk = measurement.disk else { return nil }
        let free = disk.freeBytes - written
        var space = Room.Space(
            freeBytes: free - diskReserve, bytesWithReserve: free - diskReserve / 2, smallBytes: diskReserve / 128)
        isDiskTight = space.freeBytes < (isDiskTight ? diskReserve : diskReserve / 2)
        diskShortSince = space.freeBytes < diskReserve / 16 ? diskShortSince ?? now : nil
        if diskShortSince != nil { space.limitHistory(of: states, to: diskReserve / 16, isUsedUp: true) }
        // Growth alone never takes most of the reserve. A compaction or another program has, and may give it back.
        space.isFreeing = diskShortSince.map { now - $0 < Self.diskPatience || free < diskReserve / 4 } ?? false
        return space
    }
}

extension Room.Space {
    /// The largest histories go first. If that is not enough, each tree keeps so little that one with few keys counts as small.
    fileprivate mutating func limitHistory(of states: StateLedger, to total: Int, isUsedUp: Bool) {
        if states.historyBytes > total {
            historyBytes = states.largeHistory
        } else if isUsedUp, states.hasHistory(above: smallBytes / 2) {
            historyBytes = smallBytes / 2
        }
    }
}
