import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// One simulation: a fleet and its clients, run on a single thread. The plan determines everything that happens.
///
/// A run has four phases. First, the clusters start. Then faults are injected while the clients send requests. Next,
/// all faults are healed, and the clusters must serve again within a time limit. Finally, the clients read the final
/// state.
package final class World {
    package let plan: Plan
    package let scheduler = Scheduler()
    package var trace: Trace
    package let network: SimulatedNetwork
    package private(set) var computers: [Computer] = []
    /// The first violation that was detected, if any. The run stops at the first violation.
    package private(set) var violation: Violation?
    package var report = Report()

    let ledger = ApplyLedger()
    let executor = SimulatedExecutor()
    private(set) lazy var checker = Checker(world: self)
    let drawer: WorkDrawer
    private var clients: [SimulatedClient] = []
    private lazy var owner = Operator(world: self)
    private(set) lazy var clusterDeleter = ClusterDeleter(world: self)
    private lazy var faults = FaultInjector(world: self)
    private lazy var localReader = LocalReader(world: self)
    private lazy var requestFuzzer = RequestFuzzer(world: self)
    private lazy var foreignClient = ForeignClient(world: self)
    private lazy var intruder = Intruder(world: self)
    /// The current names of the clusters.
    private(set) var clusterNames: [String]
    /// All commands and queries of the simulated clients, in order of invocation.
    package private(set) var history: [Attempt] = []
    /// Whether clients should generate new work.
    var wantsWork = false
    private var isOver = false

    /// The custom state machines of all nodes, or `nil` to use the simulator's own. `machineSettings` holds the
    /// settings with which clusters are started.
    let machines: MachineRegistry?
    let machineSettings: ByteBuffer
    /// Overrides `machines` for individual nodes, by node number (from 0).
    package var machinesOfNodes: [Int: MachineRegistry] = [:]
    /// Receives each kernel event with its node number. If the closure returns `true`, the event is not a violation.
    package var handlesEvent: ((KernelEvent, Int) -> Bool)?
    /// The handler calls that custom state machines have requested and that `drainHandlerCalls` has not yet returned.
    private var calls: [HandlerCall] = []
    private(set) var calledOnce = CalledOnce()
    /// The permission that the access file gives to `ScenarioClient`, or `nil` for no permission.
    var scenarioClientRight: String? = World.allRights
    /// A description of the most recent scenario step that did not complete, for the failure message.
    var failedStep = ""
    /// The number of scripted scenarios so far, including the current one. Used to give their clusters unique names.
    var scenariosHeld = 0

    /// Creates a simulation that has not started yet.
    ///
    /// - Parameters:
    ///   - machines: The state machines of all nodes. The default is the simulator's own state machines, which are
    ///     checked for divergence.
    ///   - settings: The settings with which the clusters' state machines are started.
    package init(
        _ plan: Plan, keepingEvents: Int = 400, machines: MachineRegistry? = nil, settings: ByteBuffer = ByteBuffer()
    ) {
        self.plan = plan
        self.machines = machines
        machineSettings = settings
        trace = Trace(keeping: keepingEvents)
        network = SimulatedNetwork(scheduler: scheduler, seed: plan.seed, settings: plan.options.network)
        drawer = WorkDrawer(seed: plan.seed, keys: plan.options.keys)
        clusterNames = plan.options.clusters.map(\.name)
        makeComputers()
        clients = (0..<plan.options.clients).map { SimulatedClient(number: $0, world: self) }
        connectParts()
    }

    private func makeComputers() {
        var random = Randomness.of("clocks", seed: plan.seed)
        for number in 0..<plan.options.nodes {
            let disk = SimulatedDisk(
                scheduler: scheduler, random: .of("disk", number, seed: plan.seed), settings: plan.options.disk)
            let clock = MachineClock(base: random.time(1_000_000_000...1_000_000_000_000))
            disk.mistrust = { [unowned self] in fail(.durability, "n\(number + 1) goes on: \($0)") }
            computers.append(Computer(number: number, disk: disk, clock: clock, world: self))
        }
    }

    private func connectParts() {
        ledger.fail = { [unowned self] in fail(.stateMachineSafety, $0) }
        executor.onEnqueue = { [unowned self] in
            scheduler.after(0) { [executor] in executor.drain() }
        }
        network.monitor = { [unowned self] bytes, from, to in
            checker.sends(bytes, from: from)
            if from < SimulatedNetwork.clientsStart, to < SimulatedNetwork.clientsStart {
                checker.hear(bytes, from: from)
            }
        }
    }

    /// Whether the run is in its fault phase.
    var isInjectingFaults: Bool { wantsWork && !plan.faults.isEmpty && !plan.options.heals && !faults.isHealed }

    /// Whether the run has neither ended nor found a violation.
    var isRunning: Bool { !isOver && violation == nil }

    /// The time since the start of the simulation, in thousandths of the fault phase's duration and capped at 1,000.
    var progress: Int { Int(min(1_000, scheduler.now * 1_000 / plan.options.activeNanoseconds)) }

    /// The newest state machine version that a process started now can run. In simulations with upgrades, the version
    /// rises during the fault phase. Healing scenarios always use the newest version.
    var newestVersion: MachineVersion {
        plan.options.heals ? 3 : plan.options.upgrades ? MachineVersion(UInt32(min(3, progress / 250))) : 0
    }

    /// Whether the clients' history has so many operations that more requests would only slow the run down.
    var isRich: Bool { history.count > 1_500 }

    /// Returns the current name of a cluster.
    func name(of cluster: Int) -> ClusterName {
        // The names are always valid, because they consist of a state machine's name and numbers.
        try! ClusterName(clusterNames[cluster])
    }

    /// Whether all clusters have been started.
    var hasStartedAll: Bool { owner.hasStartedAll }

    /// Notifies the fault injector that a cluster has elected a new leader.
    func elected(_ cluster: ClusterName) {
        guard let number = clusterNames.firstIndex(of: cluster.description) else { return }
        faults.elected(number)
    }

    /// Records a violation, unless there already is one.
    func fail(_ rule: Violation.Rule, _ text: String) { fail(Violation(rule, text)) }

    func fail(_ violation: Violation) {
        if self.violation == nil { self.violation = violation }
    }

    // MARK: The phases of a run

    /// Runs the whole simulation, from starting the clusters to the final checks.
    ///
    /// - Returns: The first violation, if any.
    package func run() -> Violation? {
        defer { finish() }
        if plan.options.heals {
            let scenario = plan.options.scenarios[0]
            report.count("scenario: \(scenario)")
            let isPassed = scenario.kind == .healing ? runHealing(scenario) : FleetScenario(self).run()
            return isPassed ? violation : late("stand the scenario, \(failedStep)")
        }
        begin()
        if plan.options.startsCalmly, !awaitStart() { return late("start") }
        work()
        note("faults happen")
        faults.plan(from: scheduler.now)
        clusterDeleter.plan()
        planNodeWithoutMachine()
        _ = advance(for: plan.options.activeNanoseconds) { false }
        return settle()
    }

    /// Starts the nodes on all hosts, and makes the simulated operator start the clusters.
    package func begin() {
        note("the clusters start")
        for computer in computers { computer.startSoon(after: computer.random.time(0...50_000_000)) }
        owner.start()
    }

    /// Runs the simulation until all clusters have started.
    ///
    /// - Returns: `false` if the clusters do not start within `startLimit`.
    package func awaitStart() -> Bool { advance(for: Self.startLimit) { self.owner.hasStartedAll } }

    /// Starts the workload of all simulated clients.
    package func work() {
        wantsWork = true
        for client in clients { client.start() }
        localReader.start()
        requestFuzzer.start()
        foreignClient.start()
        intruder.start()
    }

    /// The virtual time within which clusters must start if there are no faults.
    static let startLimit: UInt64 = 20_000_000_000
    /// The virtual time within which all clusters must serve again after the last fault is healed. Scenarios also use
    /// this as the timeout of each step.
    static let healLimit: UInt64 = 40_000_000_000

    /// Heals all faults and runs the final checks. All clusters must serve again, and the clients' final reads must be
    /// consistent with all earlier results.
    package func settle() -> Violation? {
        note("everything is healed")
        faults.heal()
        guard violation == nil else { return violation }
        for computer in computers { computer.upgrade() }
        // Restart each node that could not read a member's files at startup. The read succeeds at the next startup, and
        // until then the node retains that member's write-ahead log files.
        for computer in computers where computer.serving?.kernel?.engine.keepsLogOfUnread == true {
            computer.kill("it is started again")
            computer.startSoon(after: 1_000_000)
        }
        guard serveBesideNodeWithoutMachine() else {
            return late("serve beside a node without a machine: \(whatIsHeld)")
        }
        let healed = scheduler.now
        guard advance(for: Self.healLimit, until: { self.owner.hasStartedAll && self.allClustersServe }) else {
            return late("serve again")
        }
        report.slowestRecovery = max(report.slowestRecovery, scheduler.now - healed)
        guard serveWithoutUnhealedNode() else { return late("serve without a node, or keep too much: \(whatIsHeld)") }
        guard advance(for: Self.healLimit, until: { self.allNodesServe && self.allClustersServe }) else {
            return late("serve again")
        }
        deleteUnreadOfRemoved()
        guard advance(for: Self.healLimit, until: { self.clusterDeleter.finish() }) else {
            return late("go for good: \(clusterDeleter.remains)")
        }
        _ = advance(for: 1_000_000_000) { false }
        // Stop the workload, because a node with a slow disk and tiny segments may never catch up while clients keep
        // writing.
        wantsWork = false
        guard allLetGo() else { return late("let go of what nobody needs: \(whatIsHeld)") }
        for scenario in plan.options.scenarios {
            guard hold(scenario) else { return late("stand the scenario, \(failedStep)") }
        }
        guard becomeEqual() else { return late("agree") }
        note("clients write once more, and read the end")
        var open = plan.options.clusters.count
        for (cluster, options) in plan.options.clusters.enumerated() {
            ask(drawer.lastWrite(to: options.machine), of: cluster) { open -= 1 }
        }
        guard advance(for: Self.healLimit, until: { open == 0 }) else { return late("take commands") }
        for (cluster, options) in plan.options.clusters.enumerated() {
            for key in 0..<(options.machine == "counter" ? 1 : plan.options.keys) {
                open += 1
                ask(WorkDrawer.lastWord(of: options.machine, key: key), of: cluster) { open -= 1 }
            }
        }
        guard advance(for: Self.healLimit, until: { open == 0 && self.areEqual }) else { return late("agree") }
        guard advance(for: Self.healLimit, until: { self.machinesWaitForNothing && self.areEqual }) else {
            return late("tell their machines what they wait for")
        }
        note("the end")
        compareMachines()
        for cluster in plan.options.clusters.indices {
            report.versionsRisen += UInt64(leader(of: cluster)?.server.machineVersion.rawValue ?? 0)
        }
        guard examineDisks() else { return late("have their disks looked at") }
        return violation ?? judgeHistory()
    }

    /// Deletes, as an operator would, the unreadable members that were removed from their clusters. No leader replaces
    /// such a member, so its node would retain its write-ahead log files for ever.
    private func deleteUnreadOfRemoved() {
        for computer in computers {
            for creation in computer.serving?.kernel?.engine.unreadServers ?? [] {
                guard let cluster = clusterNames.firstIndex(of: creation.clusterName.description),
                    let leader = leader(of: cluster)?.server,
                    leader.core.committedConfiguration.member(creation.uid) == nil
                else { continue }
                // Ignore a rejected deletion. The node then retains its write-ahead log files, which a later check
                // reports.
                _ = computer.serving?.act { try? $0.deleteServer(of: creation.clusterName) }
            }
        }
    }

    /// Repeats a request until it is answered. Each retry of a write is a new operation in the history.
    func ask(_ work: ClientWork, of cluster: Int, done: @escaping () -> Void) {
        clients[cluster % clients.count].order(work, of: cluster) { [unowned self] attempt in
            if attempt.answer != nil { return done() }
            let again = work.isQuery ? work : drawer.lastWrite(to: plan.options.clusters[cluster].machine)
            ask(again, of: cluster, done: done)
        }
    }

    private func late(_ what: String) -> Violation? {
        if violation == nil { fail(.liveness, "the clusters do not \(what) in time: \(stateOfClusters)") }
        return violation
    }

    /// Advances time until a condition holds, for at most `limit`. Returns whether the condition held.
    ///
    /// - Parameter pause: the time between two checks of the condition.
    package func advance(for limit: UInt64, every pause: UInt64 = 20_000_000, until holds: () -> Bool) -> Bool {
        let end = scheduler.now + limit
        var nextLook = scheduler.now
        while violation == nil {
            if scheduler.now >= nextLook {
                if holds() { return true }
                nextLook = scheduler.now + pause
            }
            guard scheduler.step(until: end) else { return false }
        }
        return false
    }

    /// Terminates all processes and breaks reference cycles, so that nothing leaks. This must be the last call on a
    /// simulation.
    package func finish() {
        isOver = true
        report.worlds = 1
        report.virtualNanoseconds = scheduler.now
        for computer in computers { computer.kill("the world ends") }
        report.happenings = scheduler.happened
        faults.count(into: &report)
        // Run the scheduler briefly, so that interrupted jobs receive the failures of their disk operations and finish.
        let end = scheduler.now + 1_000_000
        while scheduler.step(until: end) {}
        scheduler.forgetAll()
        network.forgetAll()
    }

    func note(_ phase: String) { trace.add(scheduler.now, .phase, note: phase) }

    // MARK: Events

    /// Renames a cluster whose start was abandoned, so that the start can be retried under a new name.
    func rename(_ cluster: Int, attempt: Int) {
        clusterNames[cluster] = "\(plan.options.clusters[cluster].name)-\(attempt)"
        for client in clients { client.leave(cluster) }
    }

    func noteDelivery(_ bytes: ByteBuffer, from: Int, to: Int) {
        let checksum = bytes.withUnsafeReadableBytes { Checksum.crc32c($0) }
        let type = bytes.getInteger(at: bytes.readerIndex + 4, as: UInt8.self) ?? 0
        trace.add(
            scheduler.now, .frames, UInt64(from), UInt64(to), UInt64(bytes.readableBytes),
            UInt64(checksum) | UInt64(type) << 32)
    }

    func wanted(_ calls: [HandlerCall], of process: NodeProcess) {
        guard machines == nil else { return self.calls += calls }
        report.handlerCalls += calls.count
        for call in calls {
            guard let text = calledOnce.note(call, of: process) else { continue }
            fail(.kernel, text)
        }
    }

    /// Returns and clears the handler calls that custom state machines have requested.
    package func drainHandlerCalls() -> [HandlerCall] {
        defer { calls = [] }
        return calls
    }

    func heard(_ event: KernelEvent, from host: Int) {
        trace.add(scheduler.now, .told, UInt64(host), note: event.traceNote)
        checker.heard(event, from: host)
        if handlesEvent?(event, host) == true { return }
        switch event {
        case .engine(let event): judge(event, from: host)
        case .serverLost(let uid, _, let reason):
            report.lostServers += 1
            guard !computers[host].isCorrupted, !computers[host].earlyRemovals.mayBeLost(uid) else { break }
            fail(
                .recovery,
                "node \(computers[host].name) loses server \(uid) on a disk that nobody has damaged: \(reason)")
        case .serverExcluded: report.count("excluded members")
        case .dataKept: report.count("deleted servers that are kept")
        case .memberReplaced: report.replacedMembers += 1
        case .manyDeletions:
            guard plan.options.remembersFewDeletions else {
                fail(.kernel, "many deletions are remembered, and there were few")
                break
            }
        case .nodesAreEmpty: report.count("news of empty nodes")
        case .memberMoved: report.count("members moved")
        case .moveEndedEarly: report.count("moves that ended early")
        case .forgottenByFleet: report.count("nodes that learn that they are forgotten")
        case .duplicateName: report.count("duplicate names")
        case .firstElectionWaits: report.count("first elections that wait")
        case .endRefused: report.count("ends of clusters that are refused")
        case .restoreAbandoned: report.count("restores that are cancelled")
        case .censusBegun: report.count("censuses")
        case .censusFailed: report.count("censuses that fail")
        case .stepTaken: report.count("automatic changes of members")
        case .memberStarved: report.count("starved members")
        case .leaderBalanced: report.count("leaders balanced")
        case .serverStopped, .serverDeleted, .dataNotKept, .memberRefused, .nodeMarked, .formatLevelTaken,
            .leaderUnwilling, .fleetAdopted, .fleetClaimed, .censusFinished, .ready, .addressShared:
            break
        }
    }

    private func judge(_ event: EngineEvent, from host: Int) {
        switch event {
        case .machineHalted(let server, let reason):
            // A halt is not a violation for a removed member, a deliberately diverging member, or a custom state
            // machine, whose tests may expect the halt.
            if isRemoved(server, from: host) || machines != nil || errs(server, on: host) { break }
            if checker.hasAskedForReplacement(server, on: host) { break }
            if checker.healing.oracle?.truth.lacksMemoryForSnapshot(host) == true { break }
            if computers[host].code != .newest || computers[host].isAboveMemory {
                report.halted += 1
                break
            }
            guard !isTooOld(server, on: host) else {
                report.oldServers += 1
                break
            }
            fail(.kernel, "the machine of \(server) is halted: \(reason)")
        case .snapshotFailed(let server, let reason): fail(.kernel, "no snapshot of \(server) can be taken: \(reason)")
        case .membersDiffer(let difference):
            guard machines == nil, difference.cluster != ledger.errant?.cluster else { break }
            fail(.stateMachineSafety, "\(difference)")
        case .repairBegan: break
        case .peerHasForgotten(let name, let sign):
            guard !computers.contains(where: { $0.name == name && $0.isOldCopy }) else { break }
            fail(.recovery, "node \(name) is taken for an old copy: \(sign)")
        case .requestForbidden, .moreRequestsForbidden: heardRefusal(event)
        case .repairEnded(_, let entries): report.repairedEntries += entries
        case .readFailed: report.failedReads += 1
        case .diskSlow: report.slowDisks += 1
        case .outOfRoom: report.count("nodes without room")
        case .dataDiskFull: report.count("data directories without room")
        case .logNotKept: report.count("readers of logs that were given up")
        case .clockJumped: report.count("jumps of clocks that were noticed")
        case .serverCorrupted(let server, let reason):
            report.count("damaged servers")
            guard machines == nil, !computers[host].isCorrupted, !errs(server, on: host) else { break }
            fail(.recovery, "\(server) asks to be replaced, on a disk that nobody has damaged: \(reason)")
        case .machineIsSlow: report.count("slow machines")
        case .commandsSkipped: report.count("skipped commands")
        case .diskRecovered, .peerUp, .peerRefused, .peerDown, .leaderChanged, .serverStarted, .effectDropped,
            .roomAgain, .emptyNodeIsOutOfReach, .changeRequested, .trapCaught, .lostFields, .copiedState:
            break
        }
    }

    /// Returns whether a member has halted because its cluster needs a state machine version that the node lacks. The
    /// node is upgraded when the faults are healed.
    private func isTooOld(_ id: ServerID, on host: Int) -> Bool {
        let servers = computers[host].serving?.kernel?.hostedServers ?? []
        return servers.contains { $0.creation.id == id && $0.failure?.isOfVersion ?? false }
    }

    /// Returns whether a member is on a corrupted disk and has been removed from its cluster. Such a member has no peer
    /// to repair from, and no cluster needs it.
    private func isRemoved(_ id: ServerID, from host: Int) -> Bool {
        guard computers[host].isCorrupted else { return false }
        let servers = computers[host].serving?.kernel?.hostedServers ?? []
        return servers.contains { server in
            let isOut = server.core.isRemoved || server.core.configuration.member(server.uid) == nil
            return server.creation.id == id && isOut
        }
    }

    func invoked(_ attempt: Attempt) {
        history.append(attempt)
        attempt.committedBefore = clusterID(of: attempt.cluster).map { ($0, checker.lastCommitted(of: $0)) }
        report.attempts += 1
        trace.add(scheduler.now, .invoked, UInt64(attempt.client), UInt64(history.count), note: "\(attempt.work)")
    }

    func answered(_ attempt: Attempt, index: LogIndex) {
        report.answers += 1
        trace.add(
            scheduler.now, .answered, UInt64(attempt.client), index.rawValue,
            note: "\(attempt.work) -> \(attempt.answer.map { "\($0)" } ?? "")")
        guard let id = clusterID(of: attempt.cluster) else { return }
        if attempt.work.isQuery {
            checker.answered(attempt, at: index, cluster: id)
        } else {
            checker.acknowledged(attempt, at: index, cluster: id)
        }
    }

    func rejected(_ attempt: Attempt, _ error: FlotillaError) {
        trace.add(scheduler.now, .rejected, UInt64(attempt.client), UInt64(error.code.rawValue))
        if error.code == .internalError { fail(.kernel, "\(attempt.work) of \(attempt.cluster) is refused: \(error)") }
    }

    func givenUp(_ attempt: Attempt) {
        if !attempt.hadNoEffect { report.unknown += 1 }
        trace.add(scheduler.now, .unknown, UInt64(attempt.client), attempt.hadNoEffect ? 0 : 1)
    }
}

extension KernelEvent {
    fileprivate var traceNote: String { if case .engine(let event) = self { "\(event)" } else { "\(self)" } }
}
