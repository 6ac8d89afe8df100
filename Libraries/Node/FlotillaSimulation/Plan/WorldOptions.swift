import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage

/// The settings of a simulation, generated from its seed. Each seed enables a random subset of the features, so that
/// every combination eventually occurs (swarm testing: Groce and others 2012).
package struct WorldOptions: Equatable, Sendable {
    /// A cluster that is created at the start of the simulation.
    package struct Cluster: Equatable, Sendable {
        package var name: String
        /// The name of the cluster's state machine.
        package var machine: String
        /// The numbers of the nodes that host the cluster's initial members.
        package var members: [Int]

        /// Creates the description of a cluster.
        package init(name: String, machine: String, members: [Int]) {
            self.name = name
            self.machine = machine
            self.members = members
        }
    }

    /// How clients use sessions.
    package struct Sessions: Equatable, Sendable {
        /// The time after which a session expires if its client sends nothing.
        package var leaseMilliseconds: Int
        /// How long a client waits before it resends an unanswered command.
        package var retryNanoseconds: ClosedRange<UInt64>

        /// Creates session settings.
        package init(leaseMilliseconds: Int, retryNanoseconds: ClosedRange<UInt64>) {
            self.leaseMilliseconds = leaseMilliseconds
            self.retryNanoseconds = retryNanoseconds
        }
    }

    package var nodes = 3
    package var clusters: [Cluster] = []
    package var clients = 4
    /// The number of keys that clients use in each cluster. The number is small so that operations conflict.
    package var keys = 3
    /// The pause between a client's rounds of requests, in nanoseconds.
    package var restNanoseconds: ClosedRange<UInt64> = 1_000_000...60_000_000
    /// The maximum number of commands or queries that a client sends in one round.
    package var burst = 1
    /// Whether nodes get newer versions of their state machines during the fault phase.
    package var upgrades = false
    /// Whether a leader upgrades its cluster without waiting until all members can run the new version.
    package var upgradesByQuorum = false
    /// How clients use sessions; `nil` if they use none.
    package var sessions: Sessions?
    /// The probability, per thousand, that a frame of commands has low priority.
    package var lowPerMille = 0
    /// The timeout after which a client abandons an operation.
    package var timeoutNanoseconds: UInt64 = 2_000_000_000
    /// How long the fault phase lasts.
    package var activeNanoseconds: UInt64 = 15_000_000_000
    /// Whether fault injection is delayed until the clusters have started.
    package var startsCalmly = true

    /// The node that stays faulty for a while after all other faults are healed.
    package var unhealedNode: UnhealedNode?
    /// The node that lacks a state machine from some point until all other faults are healed.
    package var nodeWithoutMachine: NodeWithoutMachine?
    /// The scripted scenarios that run, one after the other, once all faults are healed.
    package var scenarios: [Scenario] = []
    /// Whether a `LocalReader` reads from members without asking the leader.
    package var hasLocalReader = false
    /// Whether a `RequestFuzzer` sends all kinds of requests other than commands and queries.
    package var hasRequestFuzzer = false
    /// Whether `Doctor`, the offline checker of data directories, examines the disks at the end of the simulation.
    package var hasDoctor = false
    /// Whether access control is enabled. Clients then have certificates and minimal permissions, and an `Intruder`
    /// attempts unauthorized requests.
    package var hasAccessFile = false

    package var network = SimulatedNetwork.Settings()
    package var disk = DiskSettings()
    package var walFileBytes = 256 << 10
    package var walPreparedFiles = 2
    /// The number of files that the write-ahead log may have in addition to its retained and preallocated files, or
    /// `nil` for no limit.
    package var walSpareFiles: Int?
    package var syncMethod = WALSyncMethod.auto
    /// How long a node collects events before it finishes an event-loop turn.
    package var turnNanoseconds: ClosedRange<UInt64> = 0...20_000
    /// The delay between the kernel and the write-ahead log, in each direction.
    package var handoverNanoseconds: ClosedRange<UInt64> = 1_000...60_000

    /// The size of a member's in-memory entries at which they are flushed to segments. This and the following storage
    /// options map to `KernelConfiguration`.
    package var flushBytes = 8 << 10
    package var logFilesBehind = 2
    /// Whether the number of full write-ahead log files that a node retains depends on the load: one file, and up to
    /// `logFilesBehind` files only while enough members are writing. Members then take turns to flush their entries to
    /// segments.
    package var flushesInTurns = false
    package var carryBytes = 512
    package var snapshotBytes = 64 << 10
    /// The minimum interval, in entries, between the snapshots that state machines request. `checkpointInterval` is the
    /// equivalent for checkpoints.
    package var snapshotInterval = 4_096
    package var checkpointInterval = 16_384
    package var logTail = 100
    package var minorCompactions = 2
    /// The interval at which members reclaim unused disk space.
    package var reclaimMilliseconds = 60_000
    /// The number of entries in each range over which members compare their replies to detect divergence.
    /// `comparedStateInterval` is the minimum number of entries between comparisons of complete states.
    package var comparedEntries = 4_096
    package var comparedStateInterval = 262_144
    /// Which members halt when their state diverges from that of the majority.
    package var haltDiffering = HaltDiffering.shipped
    package var segmentLimits = SegmentLimits()
    package var logTailBytes = 128 << 20
    /// The size of the chunks in which a snapshot is sent to another node.
    package var partBytes = 256 << 10
    /// The size limit of a node's memory table. At the limit, leaders reject new commands.
    package var memoryTableBytes = 1 << 30

    /// The time without a completed write after which a node's leaders transfer their leadership.
    /// `diskHangMilliseconds` is the time after which the node exits.
    package var diskStallMilliseconds = 1_000
    package var diskHangMilliseconds = 10_000

    /// The maximum number of records of deleted clusters that a node keeps. `deletionsMin` is the number that a node
    /// keeps even after all nodes have confirmed the deletions.
    package var deletionsMax = KernelConfiguration().deletionsMax
    package var deletionsMin = KernelConfiguration().deletionsMin
    /// Whether `deletionsMax` is lowered, so that nodes may have to discard the record of a deletion before all nodes
    /// have learnt of it.
    var remembersFewDeletions: Bool { deletionsMax < KernelConfiguration().deletionsMax }
    /// The delay after which the members of a node that has restarted with an empty disk are rebuilt automatically, or
    /// `nil` if only an operator can trigger the rebuild.
    package var rebuildMilliseconds: Int?

    /// Whether the fleet creates a catalogue. Without a catalogue, the fleet stays unfounded, as every fleet is
    /// before its first census.
    var keepsCatalogue = true
    /// Whether automatic healing is enabled, with shorter delays than in production. Most scenarios need members and
    /// leaders to stay where they are.
    var heals = false
    /// The hosts whose node uses the name of another host's node, mapped to that other host's number.
    var duplicateNames: [Int: Int] = [:]
    package var electionTimeoutMilliseconds = 500
    var commandBytes = 2 << 10
    /// Whether nodes accept commands as large as a real node does. `commandBytes` then determines only the initial size
    /// of write-ahead log files. The log creates a larger file when an entry needs one, which is much faster to
    /// simulate than full-size files.
    package var acceptsLargeCommands = false
    var sendWindowBytes = KernelConfiguration().sendWindowBytes
    var shortFrameBytes = KernelConfiguration().shortFrameBytes
    /// Whether leaders may append only a few entries per sync, so that even a light load makes them split frames.
    var hasSmallAppendWindow = false
    package var appendBytes = 4 << 10
    package var followerWindowEntries = 1_024
    /// The number of worker threads of each node.
    package var machineThreads = 0

    package init() {}

    /// The settings of the nodes' kernels.
    package var kernelConfiguration: KernelConfiguration {
        var configuration = KernelConfiguration()
        configuration.raft = RaftSettings(
            electionTimeout: .milliseconds(electionTimeoutMilliseconds), appendBytes: appendBytes,
            followerWindowEntries: followerWindowEntries)
        if !acceptsLargeCommands { configuration.commandBytes = commandBytes }
        configuration.sendWindowBytes = sendWindowBytes
        configuration.shortFrameBytes = shortFrameBytes
        configuration.machineThreads = machineThreads
        if hasSmallAppendWindow { configuration.appendWindowBytes = 512...1_024 }
        configuration.machineUpgrade = upgradesByQuorum ? .quorum : .all
        if let sessions { configuration.sessionLease = .milliseconds(sessions.leaseMilliseconds) }
        configuration.readPatience = .seconds(5)
        configuration.diskStallLimit = .milliseconds(diskStallMilliseconds)
        configuration.diskHangLimit = .milliseconds(diskHangMilliseconds)
        configuration.rebuildAfter = rebuildMilliseconds.map { .milliseconds($0) }
        configuration.keepsCatalogue = keepsCatalogue
        configuration.healsAutomatically = heals
        configuration.awaitsFleet = heals
        if heals {
            configuration.stableAfter = .seconds(5)
            configuration.replaceAfter = .seconds(12)
        }
        configuration.flushBytes = flushBytes
        configuration.memoryTableBytes = memoryTableBytes
        configuration.logFilesBehind = logFilesBehind
        configuration.logFileBytes = walFileBytes
        if flushesInTurns, logFilesBehind > 1 {
            configuration.logFilesBehind = 1
            (configuration.extraLogFiles, configuration.serversPerExtraLogFile) = (logFilesBehind - 1, 1)
        }
        configuration.carryBytes = carryBytes
        configuration.carriedBytesPerFile = walFileBytes / 8
        configuration.snapshotBytes = snapshotBytes
        configuration.snapshotInterval = snapshotInterval
        configuration.checkpointInterval = checkpointInterval
        configuration.logTail = logTail
        configuration.logTailBytes = logTailBytes
        configuration.minorCompactions = minorCompactions
        configuration.reclaimInterval = .milliseconds(reclaimMilliseconds)
        configuration.comparedEntries = comparedEntries
        configuration.comparedStateInterval = comparedStateInterval
        configuration.haltDiffering = haltDiffering
        configuration.deletionsMax = deletionsMax
        configuration.deletionsMin = deletionsMin
        return configuration
    }

    /// The settings of the nodes' write-ahead logs.
    package func walSettings(in directory: String) -> WALSettings {
        var settings = WALSettings(directory: directory)
        settings.fileBytes = UInt64(walFileBytes)
        settings.preparedFiles = walPreparedFiles
        settings.filesBehind = logFilesBehind
        settings.recoveryBytes = walFileBytes
        if let walSpareFiles {
            settings.maxTotalBytes = UInt64((logFilesBehind + 2 * walPreparedFiles + walSpareFiles) * walFileBytes)
        }
        settings.syncMethod = syncMethod
        settings.commandBytes = commandBytes
        return settings
    }

    func handover(_ random: inout Randomness) -> UInt64 { random.time(handoverNanoseconds) }
}

extension WorldOptions {
    /// Generates the options for a seed.
    package init(seed: UInt64, scenario: Scenario.Kind? = nil) {
        if let kind = Scenario.drawKindOfLoad(seed: seed, only: scenario) {
            self = WorldOptions(for: kind, seed: seed)
            return
        }
        var random = Randomness.of("options", seed: seed)
        nodes = random.pick([3, 3, 3, 3, 4, 5, 5, 5, 6, 7])
        let count = random.pick([1, 1, 1, 2, 2, 3, 4, 8])
        clusters = (0..<count).map { Self.drawCluster($0, nodes: nodes, &random) }
        clients = random.number(2...8)
        keys = random.pick([1, 2, 3, 5, 8])
        burst = random.pick([1, 1, 1, 4, 16])
        restNanoseconds = 500_000...(random.pick([5_000_000, 40_000_000, 200_000_000]))
        timeoutNanoseconds = random.pick([700_000_000, 2_000_000_000, 5_000_000_000])
        activeNanoseconds = random.time(6_000_000_000...24_000_000_000)
        startsCalmly = random.chance(perMille: 750)
        drawNetwork(&random)
        drawDisk(&random)
        turnNanoseconds = 0...random.pick([1_000, 50_000, 500_000])
        handoverNanoseconds = 1_000...random.pick([5_000, 100_000, 20_000_000])
        var others = Randomness.of("rebuilding", seed: seed)
        rebuildMilliseconds = others.pick([nil, 1_000, 3_000, 6_000])
        keepsCatalogue = others.chance(perMille: 900)
        hasSmallAppendWindow = others.chance(perMille: 200)
        electionTimeoutMilliseconds = random.pick([300, 500, 500, 1_000])
        appendBytes = random.pick([200, 1 << 10, 64 << 10, 256 << 10])
        followerWindowEntries = random.pick([4, 64, 32_768])
        drawBudgets(seed: seed)
        drawStorage(seed: seed)
        if let kind = Scenario.drawKindOfHealing(seed: seed, only: scenario) {
            prepareForHealing(kind, seed: seed)
            return
        }
        drawDiskLimits(seed: seed)
        drawMemory(seed: seed)
        drawSessions(seed: seed)
        var urgency = Randomness.of("priorities", seed: seed)
        lowPerMille = urgency.pick([0, 200, 700])
        var coming = Randomness.of("upgrades", seed: seed)
        upgrades = coming.chance(perMille: 500)
        upgradesByQuorum = coming.chance(perMille: 300)
        unhealedNode = .draw(seed: seed, nodes: nodes, clusters: count)
        drawLimitOfLog(seed: seed)
        nodeWithoutMachine = .draw(seed: seed, nodes: nodes, clusters: count)
        drawScenarios(seed: seed, only: scenario)
        var watching = Randomness.of("onlooker", seed: seed)
        hasLocalReader = watching.chance(perMille: 500)
        var asking = Randomness.of("inquirer", seed: seed)
        hasRequestFuzzer = asking.chance(perMille: 600)
        hasDoctor = asking.chance(perMille: 250)
        var guarding = Randomness.of("access file", seed: seed)
        hasAccessFile = guarding.chance(perMille: 200) || scenario == .lostRights
        if hasAccessFile, scenario == nil { scenarios += Scenario.drawForRights(seed: seed) }
    }

    /// Configures the options for a scenario that tests automatic healing. These scenarios create their own clusters
    /// and use no ordinary clients.
    private mutating func prepareForHealing(_ kind: Scenario.Kind, seed: UInt64) {
        scenarios = [Scenario(kind: kind, seed: seed)]
        (nodes, duplicateNames) = kind == .healing ? (8, [7: 2]) : (10, [:])
        clusters = []
        clients = 0
        keepsCatalogue = true
        heals = true
        activeNanoseconds = 1_000
        // Disable automatic rebuilds in the scenario with random faults, so that the simulator always knows which data
        // directory is current for each node.
        rebuildMilliseconds = kind == .healing ? rebuildMilliseconds.map { _ in 8_000 } : nil
        network.chaos = SimulatedNetwork.Settings().chaos
    }

    /// Picks the scripted scenarios, and adjusts the options to suit them. Three simulations in ten mainly run
    /// scenarios, and have only a short fault phase.
    private mutating func drawScenarios(seed: UInt64, only kind: Scenario.Kind?) {
        var random = Randomness.of("trials", seed: seed)
        let isForScenarios = random.chance(perMille: 300)
        if isForScenarios {
            activeNanoseconds /= 8
            clients = 2
            unhealedNode = nil
            nodeWithoutMachine = nil
            // Use the following snapshot, segment and log settings to make members write a lot of data into many
            // segments.
            snapshotBytes = random.pick([8 << 10, 1 << 30, 1 << 30])
            snapshotInterval = random.pick([snapshotInterval, 4_096])
            segmentLimits.maxEntries = random.pick([3, 3, 40])
            logTail = random.pick([0, 3])
            // In half of these simulations, make the write-ahead log copy the entries of members with little data into
            // its newest file, instead of flushing those entries to segments.
            if random.chance(perMille: 500) { (flushBytes, carryBytes) = (16 << 10, 8 << 10) }
        }
        scenarios = Scenario.draw(seed: seed, nodes: nodes, count: isForScenarios ? 9 : 1, only: kind)
        // The `olderCode` scenario needs upgrades by quorum, because otherwise a cluster waits until all members have
        // the new code.
        if scenarios.contains(where: { $0.kind == .olderCode }) { (upgrades, upgradesByQuorum) = (true, true) }
        if kind == nil { scenarios += Scenario.drawMore(seed: seed) }
        // Effectively disable the exit on a hung disk. A node that exits loses its leaderships anyway, so the
        // `stalledDisk` scenario would not test leadership transfer.
        if scenarios.contains(where: { $0.kind == .stalledDisk }) { diskHangMilliseconds = 3_600_000 }
        // The `churn` scenario needs small limits, so that a little data is enough to exceed its bounds. Drop that
        // scenario if other scenarios need conflicting settings.
        if scenarios.contains(where: { [.lateFlush, .coveredRepair, .secondMember, .carriedValues].contains($0.kind) })
        {
            scenarios.removeAll { $0.kind == .churn }
        } else if scenarios.contains(where: { $0.kind == .churn }) {
            (walFileBytes, memoryTableBytes, reclaimMilliseconds) = (64 << 10, 256 << 10, 2_000)
            (snapshotBytes, logTailBytes, segmentLimits.maxEntries) = (
                random.pick([16 << 10, 64 << 10]), 64 << 10, 32_768
            )
        }
        // Prevent automatic snapshots, which must not cover the entries that these scenarios flush.
        if scenarios.contains(where: { [.lateFlush, .coveredRepair, .secondMember].contains($0.kind) }) {
            (snapshotBytes, snapshotInterval, memoryTableBytes) = (1 << 30, 4_096, 1 << 30)
        }
        // The `carriedValues` scenario needs its values to stay in the write-ahead log, and to fill a large part of a
        // file.
        if scenarios.contains(where: { $0.kind == .carriedValues }) {
            (walFileBytes, flushBytes, carryBytes, memoryTableBytes) = (64 << 10, 16 << 10, 8 << 10, 1 << 30)
            (snapshotBytes, logFilesBehind) = (max(snapshotBytes, 64 << 10), min(logFilesBehind, 1))
        }
        // The `coveredRepair` scenario needs a segment that is large enough to hold entries on both sides of a
        // snapshot's index.
        if scenarios.contains(where: { $0.kind == .coveredRepair }) {
            segmentLimits.maxEntries = max(40, segmentLimits.maxEntries)
        }
        // For the `deletion` scenario, let nodes discard their record of a deleted cluster once all nodes have
        // confirmed the deletion. Nodes still keep each record for minutes, so the rest of the simulation is
        // unaffected.
        if scenarios.contains(where: { $0.kind == .deletion }) { deletionsMin = 0 }
        if scenarios.contains(where: { $0.kind == .manyDeletions }) { deletionsMax = random.pick([16, 24]) }
    }

    private mutating func drawLimitOfLog(seed: UInt64) {
        var random = Randomness.of("limit of the log", seed: seed)
        walSpareFiles = random.pick([nil, nil, 2, 4])
    }

    private static func drawCluster(_ number: Int, nodes: Int, _ random: inout Randomness) -> Cluster {
        let size = min(nodes, random.pick([1, 3, 3, 3, 3, 4, 5, 5, 7]))
        var members = Array(0..<nodes)
        while members.count > size { members.remove(at: random.number(0...(members.count - 1))) }
        let machine = random.pick(["kv", "kv", "counter", "list"])
        return Cluster(name: "\(machine)\(number)", machine: machine, members: members)
    }

    private mutating func drawNetwork(_ random: inout Randomness) {
        network.latency = random.pick([20_000...100_000, 50_000...500_000, 100_000...20_000_000])
        network.retransmissionsPerMille = random.pick([0, 0, 5, 50])
        network.splitsPerMille = random.pick([0, 50, 400])
        guard random.chance(perMille: 350) else { return }
        network.chaos.lossPerMille = random.pick([0, 20, 100, 300])
        network.chaos.repeatPerMille = random.pick([0, 20, 200, 500])
        network.chaos.latePerMille = random.pick([0, 20, 200])
        network.chaos.lateness = 100_000...random.pick([2_000_000, 50_000_000, 1_000_000_000, 6_000_000_000])
    }

    private mutating func drawStorage(seed: UInt64) {
        var random = Randomness.of("storage", seed: seed)
        flushBytes = random.pick([1, 1 << 10, 16 << 10])
        logFilesBehind = random.pick([0, 1, 3])
        carryBytes = random.pick([0, 1 << 10, 8 << 10])
        snapshotBytes = random.pick([1 << 10, 8 << 10, 64 << 10, 1 << 30])
        logTail = random.pick([0, 3, 50, 1_000])
        minorCompactions = random.pick([1, 2, 5])
        segmentLimits.maxEntries = random.pick([3, 40, 32_768])
        logTailBytes = random.pick([2_000, 64 << 10, 1 << 30])
        partBytes = random.pick([500, 4 << 10, 256 << 10])
        var wanted = Randomness.of("checkpoints", seed: seed)
        snapshotInterval = wanted.pick([10, 100, 4_096])
        checkpointInterval = wanted.pick([5, 30, 16_384])
        var reclaiming = Randomness.of("reclaiming", seed: seed)
        reclaimMilliseconds = reclaiming.pick([1_000, 4_000, 60_000])
        var turns = Randomness.of("flushes in turns", seed: seed)
        flushesInTurns = turns.chance(perMille: 500)
        var compared = Randomness.of("comparisons", seed: seed)
        haltDiffering = .all
        comparedEntries = compared.pick([16, 64, 256])
        comparedStateInterval = compared.pick([10, 100, 262_144])
    }

    /// Picks short timeouts for stalled and hung disks, and whether disks copy on write. Simulated disks stall for a
    /// few seconds at most, so they would rarely reach the production timeouts.
    private mutating func drawDiskLimits(seed: UInt64) {
        var random = Randomness.of("disk limits", seed: seed)
        diskStallMilliseconds = random.pick([200, 500, 1_000])
        // A timeout of one hour is never reached in a simulation. The node then keeps running on a stalled disk, and
        // its leaders must transfer their leadership.
        diskHangMilliseconds = random.pick([1_500, 3_000, 10_000, 3_600_000])
        var copying = Randomness.of("copies on write", seed: seed)
        disk.copiesOnWrite = copying.chance(perMille: 350)
    }

    private mutating func drawSessions(seed: UInt64) {
        var random = Randomness.of("sessions", seed: seed)
        guard random.chance(perMille: 600) else { return }
        sessions = Sessions(
            leaseMilliseconds: random.pick([1_000, 3_000, 10_000, 60_000]),
            retryNanoseconds: random.pick([
                500_000...5_000_000, 5_000_000...50_000_000, 20_000_000...500_000_000, 300_000_000...2_000_000_000,
            ]))
    }

    /// Picks the memory table's size limit: less than one write-ahead log file, less than all full log files together,
    /// or more than a simulation ever writes.
    private mutating func drawMemory(seed: UInt64) {
        var random = Randomness.of("memory", seed: seed)
        memoryTableBytes = random.pick([16 << 10, 256 << 10, 1 << 30])
    }

    private mutating func drawDisk(_ random: inout Randomness) {
        disk.takesDirect = random.chance(perMille: 600)
        disk.tearsSectors = random.chance(perMille: 500)
        disk.syncNanoseconds = random.pick([20_000...100_000, 50_000...2_000_000, 500_000...30_000_000])
        walFileBytes = random.pick([64 << 10, 128 << 10, 256 << 10, 512 << 10])
        walPreparedFiles = random.pick([1, 2, 2])
        syncMethod = random.pick([.auto, .auto, .datasync, .sync, .oSync])
    }
}

extension WorldOptions: CustomStringConvertible {
    /// A summary of the most important options.
    package var description: String {
        let parts = clusters.map { "\($0.name) on \($0.members.map { "n\($0 + 1)" }.joined(separator: ","))" }
        return """
            \(nodes) nodes; \(parts.joined(separator: ", ")); \(clients) clients, \(keys) keys, bursts of \(burst); \
            \(activeNanoseconds / 1_000_000) ms with faults\(startsCalmly ? ", calm start" : ""); \
            latency \(network.latency.lowerBound / 1_000)-\(network.latency.upperBound / 1_000) us, \
            retransmissions \(network.retransmissionsPerMille) per mille, messages lost \(network.chaos.lossPerMille), \
            repeated \(network.chaos.repeatPerMille), late \(network.chaos.latePerMille) per mille; \
            sync \(syncMethod.rawValue)\(disk.takesDirect ? "" : ", no direct writes")\
            \(disk.copiesOnWrite ? ", copies on write" : ""), \
            files of \(walFileBytes >> 10) KiB, \(logFilesBehind) behind\(flushesInTurns ? " in turns" : ""), flushed from \(flushBytes) bytes on, written again \
            up to \(carryBytes), segments of \(segmentLimits.maxEntries), snapshots each \(snapshotBytes >> 10) KiB or \(snapshotInterval) entries, sent in parts of \(partBytes), \
            checkpoints each \(checkpointInterval) entries, \
            compared each \(comparedEntries) entries, tail \(logTail) and \(logTailBytes) bytes, \(memoryTableBytes >> 10) KiB in memory; \
            disks slow after \(diskStallMilliseconds) ms, hung after \(diskHangMilliseconds); \
            \(sessions.map { "sessions for \($0.leaseMilliseconds) ms, repeated after \($0.retryNanoseconds.lowerBound / 1_000)-\($0.retryNanoseconds.upperBound / 1_000) us" } ?? "no sessions"); \
            low priority \(lowPerMille) per mille; \
            \(upgrades ? "newer versions come\(upgradesByQuorum ? ", leaders decide" : "")" : "no newer versions"); \
            election timeout \(electionTimeoutMilliseconds) ms, \
            appends of \(appendBytes) bytes, window \(followerWindowEntries), \(sendWindowBytes) bytes for each node\
            \(walSpareFiles.map { "; \($0) files to spare in the log" } ?? "")\(hasLocalReader ? "; a local reader" : "")\
            \(hasRequestFuzzer ? "; a request fuzzer" : "")\(hasDoctor ? "; a doctor in the end" : "")\
            \(keepsCatalogue ? "; a catalogue" : "")\(hasAccessFile ? "; an access file and an intruder" : "")\
            \(nodeWithoutMachine.map { "; \($0)" } ?? "")\(unhealedNode.map { "; at the end \($0)" } ?? "")\
            \(scenarios.map { "; then \($0)" }.joined())
            """
    }
}
