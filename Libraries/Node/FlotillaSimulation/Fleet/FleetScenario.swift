import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A simulation of automatic healing under random faults. In its three phases, the fleet starts, the planned faults are
/// injected, and the fleet must heal.
final class FleetScenario {
    /// The hosts that the initial nodes list in their `peers` setting. These hosts have capacity for all clusters.
    static let seeds = [0, 1, 2]

    unowned let world: World
    let truth: FleetTruth
    let oracle: FleetOracle
    let client: ScenarioClient
    var random: Randomness
    /// The clusters that have not been deleted, without the catalogue.
    var clusters: [ClusterID] = []
    /// The members that were dropped from their cluster by `server shrink`.
    var excluded: Set<ServerUID> = []
    /// When the last temporary fault ends.
    private var faultsEnd: UInt64 = 0
    /// When the last fault was injected.
    private var lastChange: UInt64 = 0

    init(_ world: World) {
        self.world = world
        truth = FleetTruth(world)
        oracle = FleetOracle(world, truth)
        client = ScenarioClient(world: world)
        random = .of("fleet", seed: world.plan.seed)
    }

    /// Runs all three phases of the scenario.
    ///
    /// - Returns: Whether all steps succeeded in time.
    func run() -> Bool {
        defer { client.close() }
        world.checker.healing.oracle = oracle
        watch()
        guard startFleet() else { return false }
        // Only half of the simulations have a client, because idle clusters take other paths than busy clusters.
        let probe = random.chance(perMille: 500) ? HealthProbe(self) : nil
        defer { probe?.close() }
        probe?.run()
        let start = world.scheduler.now
        for planned in world.plan.faults {
            guard case .fleet(let fault) = planned.fault else { continue }
            wait(until: start + planned.time)
            random = .of("stop of a fleet", planned.number, seed: world.plan.seed)
            // The nodes must have noticed the last fault before their reports can be trusted.
            if let probe, lastChange + FleetTruth.noticeTime <= world.scheduler.now { tryStop(probe) }
            random = .of("fault of a fleet", planned.number, seed: world.plan.seed)
            world.trace.add(world.scheduler.now, .fault, UInt64(planned.number), note: fault.rawValue)
            if world.isRunning, inject(fault) { world.report.count(fault.rawValue) }
            lastChange = world.scheduler.now
        }
        awaitEndOfFaults()
        world.note("the fleet must heal")
        guard checkOutcome() else { return false }
        random = .of("restores and repairs of a fleet", seed: world.plan.seed)
        if world.isRunning { tryRestore() }
        if world.isRunning, random.chance(perMille: 200) { tryManyRepairs() }
        if let probe { for _ in 0..<2 where world.isRunning { tryFullDisks(probe) } }
        return true
    }

    private func watch() {
        guard world.isRunning else { return }
        truth.sample()
        do throws(Violation) { try oracle.checkNodes() } catch { world.fail(error) }
        world.scheduler.after(FleetTruth.second / 4) { [weak self] in self?.watch() }
    }

    private func startFleet() -> Bool {
        let zones = random.pick([1, 1, 3])
        for computer in world.computers where zones > 1 { computer.zone = "zone-\(computer.number % zones)" }
        for _ in 0..<random.pick([3, 3, 4, 5, 6]) { _ = addHost(peers: Self.seeds) }
        guard world.reached("connect", world.advance(for: World.healLimit) { world.areConnected(truth.hosts) }),
            (0..<random.number(2...4)).allSatisfy({ _ in startCluster() })
        else { return false }
        world.wait(FleetTruth.noticeTime)
        return true
    }

    private func startCluster() -> Bool {
        world.scenariosHeld += 1
        var request = world.startRequest(&random, machine: Ballast.name, on: Self.seeds, timeoutMilliseconds: 10_000)
        request.mode = .named
        let bytes = random.pick([0, 20 << 20, FleetTruth.largestState])
        truth.stateBytes[request.cluster] = bytes
        clusters.append(request.cluster)
        guard world.start(request, by: client, at: random.pick(Self.seeds)) else { return false }
        world.expect(nil, for: "a command", in: request.cluster, client) { client.add(Int64(bytes), to: $0, on: $1) }
        if random.chance(perMille: 300) { world.takeSnapshots(of: request.cluster, client) }
        return random.chance(perMille: 150) || manage(request.cluster, voters: random.pick([3, 3, 3, 5]))
    }

    /// Makes a cluster managed with the given number of voters, as `flotilla cluster resize` does, and waits until the
    /// change is committed.
    func manage(_ cluster: ClusterID, voters: Int) -> Bool {
        let intent = Intent(voters: voters, isManaged: true)
        let isDone = world.advance(for: World.healLimit, every: FleetTruth.second / 5) {
            guard let (host, leader) = world.leader(of: cluster) else { return false }
            if leader.core.configuration.intent != intent { _ = client.ask(.setIntent(leader.uid, intent), of: host) }
            return leader.core.committedConfiguration.intent == intent
        }
        if !isDone { world.fail(.liveness, "a cluster can't be resized: \(world.state(of: cluster))") }
        return isDone
    }

    /// Starts a node with a new name on an unused host. Returns `false` if no unused host is left.
    func addHost(peers: [Int], zone: String? = nil) -> Bool {
        guard let computer = world.computers.first(where: { $0.lives == 0 }) else { return false }
        computer.peers = peers
        computer.zone = zone ?? computer.zone
        if !Self.seeds.contains(computer.number) { drawLimits(of: computer.number) }
        truth.hosts.append(computer.number)
        computer.start()
        return true
    }

    /// Gives a host random memory and disk limits. With a memory limit of 96 MiB, the largest cluster state (50 MiB)
    /// fits only if the node uses the half of its memory that it normally keeps in reserve.
    func drawLimits(of host: Int) {
        world.computers[host].memoryBytes = random.pick([nil, 512 << 20, 512 << 20, 128 << 20, 96 << 20, 64 << 20])
        world.computers[host].diskBytes = random.pick([nil, 1 << 30, 1 << 30, 1 << 30, 60 << 20, 16 << 20])
    }

    /// Schedules `end` to revert a temporary fault after a random delay, which may be shorter or longer than the fleet
    /// takes to declare a node dead.
    func endLater(_ end: @escaping () -> Void) {
        let delay = random.time(FleetTruth.second...random.pick([10, 30]) * FleetTruth.second)
        faultsEnd = max(faultsEnd, world.scheduler.now + delay)
        world.scheduler.after(delay, end)
    }

    func awaitEndOfFaults() {
        wait(until: max(faultsEnd, world.scheduler.now) + FleetTruth.noticeTime + FleetTruth.second)
    }

    private func wait(until time: UInt64) { world.wait(time - min(time, world.scheduler.now)) }

    /// The clusters, and the catalogues that running nodes use.
    var clustersAndCatalogue: [ClusterID] {
        clusters + Set(world.computers.compactMap { $0.serving?.kernel?.catalogueServer?.creation.clusterID }).sorted()
    }
}
