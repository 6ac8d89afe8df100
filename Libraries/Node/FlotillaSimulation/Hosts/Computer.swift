import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// One simulated host, which runs at most one node process at a time. The host's disk and clocks outlive its processes.
package final class Computer {
    /// The host's number, counted from 0, which also identifies the host in the simulated network.
    package let number: Int
    package let name: NodeName
    /// The address on which the host's node listens. Connections to any other address do not reach the node.
    package var address: NodeAddress
    /// The address that the `peers` settings of the nodes list for this host.
    var addressInSettings: NodeAddress
    /// The numbers of the hosts that this node's `peers` setting lists, or `nil` for all hosts.
    var peers: [Int]?
    var zone = ""
    /// The node's `memory-max-bytes` setting. `isAboveMemory` is `true` while the limit is deliberately set below the
    /// node's memory use.
    var memoryBytes: Int?
    var isAboveMemory = false
    /// The disk size that is reported to the node, or `nil` if no size is reported.
    var diskBytes: Int?
    /// The disk size that is reported to the node together with the real usage of `disk`, or `nil` if the real usage is
    /// not reported. Fleet scenarios use `diskBytes` instead, and report modelled state sizes.
    var measuredDiskBytes: Int?
    var earlyRemovals = EarlyRemovals()
    package let disk: SimulatedDisk
    package var clock: MachineClock
    package private(set) var process: NodeProcess?
    /// Whether the host is powered on.
    package private(set) var isPowered = true
    /// Whether the simulator has deliberately corrupted the host's disk, so that the node may legitimately refuse to
    /// start.
    package var isCorrupted = false
    /// Whether the node has refused to start because its disk is corrupted.
    package internal(set) var isRefusing = false
    /// Whether the disk was restored from an old copy, which lacks the node's later votes and acknowledgements. The
    /// other nodes must reject this node.
    var isOldCopy = false
    /// Whether the host's disk has ever been replaced by an empty disk.
    private(set) var wasWiped = false
    /// Whether the node lets clusters run only the state machine versions that an operator has approved.
    var waitsForApprovals = false
    /// The number of processes that have been started on this host.
    package private(set) var lives = 0

    /// The state machine code that a node runs.
    enum Code: Equatable {
        case newest
        /// The code of the first release, which supports only version 0 of each state machine.
        case oldest
        /// The newest code, but without the named state machine.
        case without(String)
    }

    /// A fault that is triggered when a certain kind of record is submitted to the write-ahead log.
    struct Ambush {
        var moment: Fault.Moment
        var strike: () -> Void
    }

    unowned let world: World
    private(set) var code = Code.newest
    /// The fault that is waiting for a write-ahead log record, if any. The fault is triggered only once.
    var ambush: Ambush?
    var random: Randomness
    /// The number of `pause` calls that have not been matched by `resume`.
    private var pauses = 0
    /// The events that arrived while the process was paused.
    private var held: [() -> Void] = []
    /// The node ID that the most recent process read from the data directory.
    var lastNodeID = NodeID.none
    /// Whether to start a new process once the process that is shutting down has exited.
    private var isStartWanted = false
    /// Whether `startSoon` has scheduled a process start that has not happened yet.
    private var isStartPlanned = false

    init(number: Int, disk: SimulatedDisk, clock: MachineClock, world: World) {
        self.number = number
        self.disk = disk
        self.clock = clock
        self.world = world
        // A letter followed by a number is always a valid name.
        name = try! NodeName("n\((world.plan.options.duplicateNames[number] ?? number) + 1)")
        address = NodeAddress(host: "n\(number + 1)", port: 7401)
        addressInSettings = address
        random = .of("computer", number, seed: world.plan.seed)
    }

    /// The host's process if it has finished starting and is serving requests, otherwise `nil`.
    package var serving: NodeProcess? { process.flatMap { $0.isServing ? $0 : nil } }

    /// The size and the free space of the disk, or `nil` if `measuredDiskBytes` is not set.
    var diskReading: SystemReading? { measuredDiskBytes.map { SystemReading(disk: ($0, max(0, $0 - disk.usedBytes))) } }

    /// Passes `diskReading` to the running node, as the real runtime does periodically.
    func reportDisk() { if let diskReading { serving?.act { $0.engine.measured(diskReading) } } }

    // MARK: Starting and stopping

    /// Starts a process, unless a process is already running, the host is powered off, or the node has refused to start
    /// on a corrupted disk.
    package func start() {
        if let process, process.isStopping { isStartWanted = true }
        guard isPowered, process == nil, !isRefusing, world.isRunning else { return }
        isStartWanted = false
        lives += 1
        world.trace.add(world.scheduler.now, .processStarted, UInt64(number), UInt64(lives))
        let process = NodeProcess(on: self, life: lives)
        self.process = process
        process.start()
    }

    /// Starts a process after `delay` nanoseconds, as a service supervisor would.
    package func startSoon(after delay: UInt64) {
        guard !isStartPlanned else { return }
        isStartPlanned = true
        world.scheduler.after(delay) { [self] in
            isStartPlanned = false
            start()
        }
    }

    /// Terminates the process immediately, as SIGKILL does.
    package func kill(_ reason: String) {
        guard let process else { return }
        self.process = nil
        held.removeAll()
        world.trace.add(world.scheduler.now, .processEnded, UInt64(number), note: reason)
        world.network.processEnded(number)
        process.end()
        world.checker.forget(number)
    }

    /// Triggers the pending `ambush` fault if any of these records is of the kind that the fault is waiting for. Called
    /// when records are submitted to the write-ahead log.
    func writes(_ records: [WALRecord]) {
        guard let ambush, records.contains(where: ambush.moment.isMeant) else { return }
        self.ambush = nil
        ambush.strike()
    }

    /// Restarts the node with the given state machine code, unless the node already runs that code.
    func change(to code: Code) {
        guard self.code != code else { return }
        self.code = code
        kill("it is to run other code")
        startSoon(after: 100_000_000)
    }

    /// Restarts the node with the newest code if it runs an older version.
    func upgrade() {
        guard let process, code != .oldest, process.highestVersion < world.newestVersion else { return }
        kill("it is upgraded")
        startSoon(after: random.time(0...500_000_000))
    }

    /// Terminates the process and prevents any restart. Unlike in a power failure, the disk keeps all written data.
    func retire(_ reason: String) {
        kill(reason)
        isPowered = false
    }

    /// Cuts the power. The disk may lose any data that is not durable.
    package func losePower() {
        guard isPowered else { return }
        world.trace.add(world.scheduler.now, .machineOff, UInt64(number))
        world.network.powerLost(number)
        if let process {
            self.process = nil
            held.removeAll()
            process.end()
            world.checker.forget(number)
        }
        isPowered = false
        disk.losePower()
    }

    /// Restores the power and starts a process.
    package func restorePower() {
        guard !isPowered else { return }
        isPowered = true
        world.network.powerReturned(number)
        start()
    }

    /// Cleans up after a process that has exited on its own, and restarts it after `delay` if a delay is given.
    func processEnded(_ process: NodeProcess, _ reason: String, restartAfter delay: UInt64?) {
        guard self.process === process else { return }
        kill(reason)
        if let delay { startSoon(after: delay) } else if isStartWanted { startSoon(after: 0) }
    }

    /// Kills the process and replaces the disk with an empty disk. The next process gets a new node ID but keeps the
    /// old name.
    package func wipe() {
        kill("its disk is replaced")
        disk.wipe()
        wasWiped = true
        lastNodeID = .none
        world.checker.wiped(number)
        isCorrupted = false
        isRefusing = false
        isOldCopy = false
    }

    /// Kills the process and restores the disk from an old copy.
    func putBack(_ copy: DiskCopy) {
        kill("its disk is replaced by an old copy")
        disk.restore(copy)
        isOldCopy = true
    }

    /// Swaps the disk while no process is running. The checker treats the node on the removed disk as offline, not as
    /// permanently failed.
    ///
    /// - Parameter other: The contents of the new disk, or `nil` for an empty disk.
    /// - Returns: A copy of the removed disk.
    func swapDisk(for other: DiskCopy?) -> DiskCopy {
        defer { if let other { disk.restore(other) } else { disk.wipe() } }
        return disk.copy()
    }

    /// Returns whether the most recent process on this host had the given node ID.
    func hosts(_ node: NodeID) -> Bool { lastNodeID == node }

    /// Simulates a suspend: the computer's clocks jump ahead, while no virtual time passes.
    func sleep(for nanoseconds: UInt64) {
        clock.skip(nanoseconds)
        process?.clockChanged()
    }

    // MARK: Pauses

    /// Suspends the process, as SIGSTOP does.
    package func pause() { pauses += 1 }

    /// Whether the process is paused.
    var isPaused: Bool { pauses > 0 }

    /// Undoes one `pause`. When no pause remains, the process handles the events that arrived while it was suspended.
    package func resume() {
        pauses -= 1
        while pauses == 0, !held.isEmpty { held.removeFirst()() }
    }

    /// Runs `body` immediately, or queues it in order if the process is paused. Discards `body` if the process has
    /// exited.
    func whenAwake(_ process: NodeProcess, _ body: @escaping () -> Void) {
        guard self.process === process else { return }
        if pauses == 0, held.isEmpty {
            body()
        } else {
            held.append { [self] in if self.process === process { body() } }
        }
    }
}
