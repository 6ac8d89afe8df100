import FlotillaStorage
import FlotillaWire

/// One simulated computer. It runs at most one node process at a time. Its disk and clocks outlive the processes.
package final class Computer {
    /// Its number, from 0. This is also its host number in the network.
    package let number: Int
    package let name: NodeName
    /// The address that its node listens on. Dialling any other address does not reach it.
    package var address: NodeAddress
    /// The address that the settings of all nodes give for it.
    var addressInSettings: NodeAddress
    /// The computers that its own settings name; `nil` for all.
    var peers: [Int]?
    var zone = ""
    /// Its node's `memory-max-bytes`, and whether that was lowered below what the node holds.
    var memoryBytes: Int?
    var isAboveMemory = false
    /// The size of the disk that its node is told of; `nil` for none.
    var diskBytes: Int?
    package let disk: SimulatedDisk
    package var clock: MachineClock
    package private(set) var process: NodeProcess?
    /// Whether it has power.
    package private(set) var isPowered = true
    /// Whether its disk was damaged on purpose, so that the node may rightly refuse to start.
    package var isDamaged = false
    /// Whether it refuses to start because of that.
    package internal(set) var isRefusing = false
    /// Whether its disk is an old copy that lacks the node's later promises. The other nodes must shut it out.
    var isOldCopy = false
    /// Whether its disk was ever replaced by an empty one.
    private(set) var wasWiped = false
    /// Whether its node lets clusters run only the versions of machines that an operator has approved.
    var waitsForApprovals = false
    /// The number of processes that have been started on it.
    package private(set) var lives = 0

    /// Which code the node runs.
    enum Code: Equatable {
        case newest
        /// The first release.
        case oldest
        /// The code has all machines except the named one.
        case without(String)
    }

    /// A fault that is triggered when the log writes a certain kind of record.
    struct Ambush {
        var moment: Fault.Moment
        var strike: () -> Void
    }

    unowned let world: World
    private(set) var code = Code.newest
    /// The fault that waits for a log write. It fires once.
    var ambush: Ambush?
    var random: Randomness
    /// How many pauses are in force.
    private var pauses = 0
    /// The events that arrived while the process was paused.
    private var held: [() -> Void] = []
    /// The identity that the last process found on the disk.
    var lastNodeID = NodeID.none
    /// Whether a process is to be started once the one that is stopping has ended.
    private var isStartWanted = false
    /// Whether a start is planned.
    private var isStartPlanned = false

    init(number: Int, disk: SimulatedDisk, clock: MachineClock, world: World) {
        self.number = number
        self.disk = disk
        self.clock = clock
        self.world = world
        // The names are right by construction: a letter and a number.
        name = try! NodeName("n\((world.plan.options.namesakes[number] ?? number) + 1)")
        address = NodeAddress(host: "n\(number + 1)", port: 7401)
        addressInSettings = address
        random = .of("computer", number, seed: world.plan.seed)
    }

    /// The process if it runs and serves.
    package var serving: NodeProcess? { process.flatMap { $0.isServing ? $0 : nil } }

    // MARK: Starting and stopping

    /// Starts a process, unless one is running, the computer is off, or the node refuses its disk.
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

    /// Starts a process after a while, as a supervisor does.
    package func startSoon(after delay: UInt64) {
        guard !isStartPlanned else { return }
        isStartPlanned = true
        world.scheduler.after(delay) { [self] in
            isStartPlanned = false
            start()
        }
    }

    /// Ends the process at once, as SIGKILL does.
    package func kill(_ reason: String) {
        guard let process else { return }
        self.process = nil
        held.removeAll()
        world.trace.add(world.scheduler.now, .processEnded, UInt64(number), note: reason)
        world.network.processEnded(number)
        process.end()
        world.checker.forget(number)
    }

    /// Called when records are handed to the log. Fires the ambush if it waits for one of them.
    func writes(_ records: [WALRecord]) {
        guard let ambush, records.contains(where: ambush.moment.isMeant) else { return }
        self.ambush = nil
        ambush.strike()
    }

    /// Restarts the node with other code.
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

    /// Ends the process for good; the disk keeps what was written.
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

    /// Gives the power back and starts a process.
    package func restorePower() {
        guard !isPowered else { return }
        isPowered = true
        world.network.powerReturned(number)
        start()
    }

    /// Handles a process that ended by itself.
    func processEnded(_ process: NodeProcess, _ reason: String, restartAfter delay: UInt64?) {
        guard self.process === process else { return }
        kill(reason)
        if let delay { startSoon(after: delay) } else if isStartWanted { startSoon(after: 0) }
    }

    /// Replaces the disk by an empty one: from now on this is another node under the old name.
    package func wipe() {
        kill("its disk is replaced")
        disk.wipe()
        wasWiped = true
        lastNodeID = .none
        world.checker.wiped(number)
        isDamaged = false
        isRefusing = false
        isOldCopy = false
    }

    /// Replaces the disk by an old copy of it.
    func putBack(_ copy: DiskCopy) {
        kill("its disk is replaced by an old copy")
        disk.restore(copy)
        isOldCopy = true
    }

    /// Swaps the disk while no process runs. The node on the removed disk counts as absent, not as lost.
    ///
    /// - Parameter other: `nil` for an empty one.
    /// - Returns: a copy of the removed disk.
    func swapDisk(for other: DiskCopy?) -> DiskCopy {
        defer { if let other { disk.restore(other) } else { disk.wipe() } }
        return disk.copy()
    }

    /// Whether the last process that started here found this node's identity on the disk.
    func hosts(_ node: NodeID) -> Bool { lastNodeID == node }

    /// Simulates a suspend: the computer's clocks jump ahead, while no virtual time passes.
    func sleep(for nanoseconds: UInt64) {
        clock.skip(nanoseconds)
        process?.clockChanged()
    }

    // MARK: Pauses

    /// Stops the process where it is, as SIGSTOP does.
    package func pause() { pauses += 1 }

    /// Whether the process is paused.
    var isPaused: Bool { pauses > 0 }

    /// Lets the process go on, unless another pause is in force.
    package func resume() {
        pauses -= 1
        while pauses == 0, !held.isEmpty { held.removeFirst()() }
    }

    /// Runs `body` now, or in order once the process is resumed. Drops it if the process has ended.
    func whenAwake(_ process: NodeProcess, _ body: @escaping () -> Void) {
        guard self.process === process else { return }
        if pauses == 0, held.isEmpty {
            body()
        } else {
            held.append { [self] in if self.process === process { body() } }
        }
    }
}
