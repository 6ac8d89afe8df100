import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// One simulated process of a node. The process runs the same kernel and storage code as a real node, but the simulator
/// replaces the event loop, the write-ahead log thread and the background thread.
///
/// `@unchecked Sendable` is safe because a simulation runs on one thread, and the tasks that capture the process run on
/// the simulation's executor.
package final class NodeProcess: Party, @unchecked Sendable {
    enum Phase {
        case starting
        case serving
        case stopping
        case ended
    }

    let computer: Computer
    let life: Int
    /// The newest state machine version that this process can run.
    let highestVersion: MachineVersion
    let code: Computer.Code
    var phase = Phase.starting
    private(set) var kernel: Kernel?
    var log: WriteAheadLog?
    /// The handles through which this process uses its disk. All of them are closed when the process exits.
    var mounts: [DiskMount] = []
    var files: AsyncFiles?
    var preparer: WALFilePreparer?
    var worker: StorageWorker?
    package private(set) var nodeID = NodeID.none

    var connections: [LinkID: ConnectionEnd] = [:]
    /// The kernel's `Link` for each simulated connection, by the `key` of the local `ConnectionEnd`.
    var links: [UInt64: Link] = [:]
    /// The bytes of a partially received frame, by connection.
    var unfinished: [UInt64: ByteBuffer] = [:]
    private var isTurnPlanned = false
    private var alarmAt: Instant?
    private var alarmNumber: UInt64 = 0
    /// The time at which the latest records reach the write-ahead log. `lastNotices` is the time at which the latest
    /// durability notices reach the kernel. Later deliveries are never scheduled before these times, which preserves
    /// their order.
    var lastRecords: UInt64 = 0
    var lastNotices: UInt64 = 0
    var idleNumber: UInt64 = 0
    lazy var workerRandom = Randomness.of("jobs", computer.number << 16 | life, seed: world.plan.seed)

    var world: World { computer.world }
    var scheduler: Scheduler { world.scheduler }

    init(on computer: Computer, life: Int) {
        self.computer = computer
        self.life = life
        code = computer.code
        highestVersion = code == .oldest ? 0 : computer.world.newestVersion
    }

    /// The name of the state machine that this process's code lacks, if any.
    var absentMachine: String? { if case .without(let name) = code { name } else { nil } }

    /// Whether the process has finished starting and has not begun to shut down.
    package var isServing: Bool { phase == .serving }
    package var isGone: Bool { phase == .ended }
    var isStopping: Bool { phase == .stopping }
    var isAlive: Bool { phase != .ended }

    // MARK: Starting

    /// Opens the data directory, recovers, and begins to serve.
    func start() {
        let files = AsyncFiles { self.mount($0) }
        self.files = files
        let newNodeID = NodeID(high: computer.random.bits(), low: computer.random.bits() | 1)
        Task(executorPreference: world.executor) { [self] in
            do throws(StorageError) {
                let directory = try await DataDirectory.open(
                    path: "/data", name: computer.name, newNodeID: newNodeID, files: files)
                let settings = world.plan.options.walSettings(in: directory.walPath)
                let mode = try await settings.resolveWriteMode(files)
                let recovered = try await Recovery.run(
                    settings: settings, nodeID: directory.nodeID, dataDirectory: directory.path, files: files)
                serve(directory, settings: settings, mode: mode, recovered: recovered)
            } catch {
                failedToStart(error)
            }
        }
    }

    /// Returns a handle to the disk whose completions are deferred while the process is paused.
    func mount(_ handler: @escaping FileCompletionHandler) -> DiskMount {
        let mount = computer.disk.mount { [self] completion in
            // Deliver failures even after the process has exited, so that the tasks that await these operations can
            // finish.
            guard isAlive else { return handler(completion) }
            computer.whenAwake(self) { handler(completion) }
        }
        mounts.append(mount)
        return mount
    }

    private func failedToStart(_ error: StorageError) {
        guard isAlive else { return }
        if error.code == .fileSystem {
            checkCause(error)
            computer.processEnded(self, "can't start: \(error)", restartAfter: 1_000_000_000)
            return
        }
        if computer.isCorrupted {
            computer.isRefusing = true
            world.report.refusedStarts += 1
        } else {
            world.fail(.recovery, "node \(computer.name) refuses a disk that nobody has damaged: \(error)")
        }
        computer.processEnded(self, "refuses to start: \(error)", restartAfter: nil)
    }

    private func serve(
        _ directory: DataDirectory, settings: WALSettings, mode: WALWriteMode, recovered: RecoveredNode
    ) {
        guard isAlive else { return }
        nodeID = directory.nodeID
        computer.lastNodeID = directory.nodeID
        world.checker.recovered(
            recovered, on: computer.number, node: directory.nodeID, incarnation: directory.incarnation)
        let identity = Hello.Node(
            id: directory.nodeID, name: computer.name, incarnation: directory.incarnation, address: computer.address)
        var configuration = world.plan.options.kernelConfiguration
        configuration.zone = computer.zone
        configuration.memoryMaxBytes = computer.memoryBytes
        if computer.waitsForApprovals { configuration.machineUpgrade = .manual }
        kernel = Kernel(
            identity: identity, start: directory.start, configuration: configuration,
            registry: world.machinesOfNodes[computer.number] ?? world.machines
                ?? world.ledger.machines(of: computer.number, highest: highestVersion, without: absentMachine),
            seeds: world.computers.filter { computer.peers?.contains($0.number) ?? true }.map {
                ($0.name, $0.addressInSettings)
            }, recovered: recovered,
            seed: computer.random.bits(), now: localTime, wallClock: computer.clock.wall(at: scheduler.now))
        world.checker.healing.oracle?.truth.measureDisk(of: computer)
        if let reading = computer.diskReading { kernel?.engine.measured(reading) }
        kernel?.engine.setAccess(world.accessRules)
        if world.plan.options.isForLoad {
            kernel?.engine.stopwatch = { [ledger = world.ledger, number = computer.number] in ledger.worked[number] ?? 0
            }
        } else if directory.start.number.isMultiple(of: 3) {
            // On every third start, use a stopwatch that makes state machines appear slow. Event-loop turns then end in
            // the middle of a batch of entries, and members exhaust their time budgets.
            var nanoseconds: UInt64 = 0
            kernel?.engine.stopwatch = {
                nanoseconds += nanoseconds.isMultiple(of: 40_000_000) ? 2_400_000 : 400_000
                return nanoseconds
            }
        }
        // The oldest code represents an earlier release, which does not report an ID for its executable.
        if code != .oldest { kernel?.engine.programIsKnown(UInt64(highestVersion.rawValue) + 1) }
        world.trace.add(
            scheduler.now, .processReady, UInt64(computer.number), directory.incarnation.rawValue,
            UInt64(recovered.servers.count))
        world.report.note(recovered.report)
        phase = .serving
        if let files {
            // On every second start, use small limits, so that segment files are closed and their indexes evicted
            // early.
            let isShort = directory.start.number.isMultiple(of: 2)
            let reading = isShort ? SegmentReadLimits(openFiles: 2, indexBytes: 16 << 10) : SegmentReadLimits()
            worker = StorageWorker(
                dataDirectory: directory.path, limits: world.plan.options.segmentLimits,
                partBytes: world.plan.options.partBytes, reading: reading, files: files)
        }
        openLog(settings: settings, mode: mode, recovered: recovered)
        world.network.listen(computer.number) { [self] end in accept(end) }
        tellTime()
        kernel?.advance()
        touched()
    }

    /// The current time according to the host's monotonic clock.
    var localTime: Instant { computer.clock.monotonic(at: scheduler.now) }

    func tellTime() { kernel?.engine.setTime(localTime, wallClock: computer.clock.wall(at: scheduler.now)) }

    // MARK: Stopping

    /// Terminates the process immediately, aborting any operations in flight.
    func end() {
        if let kernel {
            world.checker.ended(kernel)
            kernel.tearDown()
        }
        phase = .ended
        for mount in mounts { mount.end() }
        // Break the reference cycles between the process and the objects that it owns.
        mounts.removeAll()
        files = nil
        preparer = nil
        worker = nil
        kernel = nil
        log = nil
        connections.removeAll()
        links.removeAll()
        unfinished.removeAll()
    }

    /// Shuts down gracefully, as on SIGTERM.
    func stop() {
        guard phase == .serving, let kernel else { return }
        phase = .stopping
        tellTime()
        kernel.stop()
        kernel.engine.refuseReads()
        _ = kernel.endTurn()
        world.checker.look(at: kernel, on: computer.number)
        kernel.engine.sayGoodbye()
        carryOut()
        world.checker.look(at: kernel, on: computer.number)
        // Stop the write-ahead log only after the records that are still in flight have reached it.
        scheduler.at(lastRecords) { [self] in
            computer.whenAwake(self) { [self] in
                log?.stop()
                endIfStopped()
            }
        }
    }

    func endIfStopped() {
        guard phase == .stopping, log?.isStopped ?? true else { return }
        computer.processEnded(self, "stopped", restartAfter: nil)
    }

    // MARK: Turns

    /// Schedules the end of the current event-loop turn after a short delay, so that events that arrive together are
    /// handled in one turn.
    func touched() {
        guard !isTurnPlanned, isServing else { return }
        isTurnPlanned = true
        scheduler.after(computer.random.time(world.plan.options.turnNanoseconds)) { [self] in
            computer.whenAwake(self) { [self] in endTurn() }
        }
    }

    private func endTurn() {
        isTurnPlanned = false
        guard isServing, let kernel else { return }
        tellTime()
        let more = kernel.endTurn()
        guard let worked = world.ledger.worked.removeValue(forKey: computer.number) else {
            return finishTurn(more: more)
        }
        if worked > 2_000_000 + world.ledger.queryNanoseconds {
            world.fail(.sharedLoop, "a turn of \(computer.name) takes \(worked / 1_000) us")
        }
        // Pause the process for the simulated duration of this turn's work, because a real node would handle no other
        // events in that time.
        computer.pause()
        computer.whenAwake(self) { [self] in finishTurn(more: more) }
        scheduler.after(worked, computer.resume)
    }

    private func finishTurn(more: Bool) {
        guard let kernel else { return }
        carryOut()
        world.checker.look(at: kernel, on: computer.number)
        setAlarm()
        if more { touched() }
    }

    private func carryOut() {
        guard let kernel else { return }
        let events = kernel.drainEvents()
        let output = kernel.engine.drainOutput()
        for record in output.records { world.trace.mix(record) }
        for job in output.jobs { world.trace.mix(job) }
        if !output.settledDeletions.isEmpty { log?.forgetDeletions(output.settledDeletions) }
        if !output.records.isEmpty { submit(output.records) }
        for link in output.links { flush(link) }
        for dial in output.dials { connect(dial) }
        for job in output.jobs { start(job) }
        for job in output.machineJobs { start(job) }
        if let failure = output.failure { diskFailed(failure) }
        if !output.calls.isEmpty { world.wanted(output.calls, of: self) }
        for event in events { world.heard(event, from: computer.number) }
    }

    private func setAlarm() {
        guard let kernel else { return }
        let deadline = kernel.engine.deadline
        if let alarmAt, alarmAt <= deadline { return }
        planAlarm(deadline)
    }

    private func planAlarm(_ deadline: Instant) {
        alarmAt = deadline
        alarmNumber += 1
        let number = alarmNumber
        scheduler.at(computer.clock.time(of: deadline, now: scheduler.now)) { [self] in
            guard number == alarmNumber else { return }
            computer.whenAwake(self) { [self] in alarmRang(number) }
        }
    }

    private func alarmRang(_ number: UInt64) {
        guard number == alarmNumber, isServing else { return }
        alarmAt = nil
        tellTime()
        kernel?.advance()
        touched()
    }

    /// Runs an operator's action on the kernel. Returns `nil` if the process is paused or not serving.
    @discardableResult
    func act<Result>(_ body: (Kernel) -> Result) -> Result? {
        guard isServing, !computer.isPaused, let kernel else { return nil }
        tellTime()
        defer {
            world.checker.noteConfigurations(of: kernel, on: computer.number)
            touched()
        }
        return body(kernel)
    }

    /// Reschedules the kernel's timer after the host's clock has jumped or changed its rate.
    func clockChanged() {
        if let alarmAt { planAlarm(alarmAt) }
    }
}
