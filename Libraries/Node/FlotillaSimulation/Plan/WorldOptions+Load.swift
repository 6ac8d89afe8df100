import FlotillaWire

extension WorldOptions {
    /// Creates the options for a simulation that runs a single load scenario. The simulation has no random faults and
    /// uses realistic message sizes, so that the scenario can check traffic volumes and latencies.
    init(for kind: Scenario.Kind, seed: UInt64) {
        self.init()
        var random = Randomness.of("load", seed: seed)
        scenarios = [Scenario(kind: kind, seed: random.bits())]
        clusters = [Cluster(name: "counter0", machine: "counter", members: [0, 1, 2])]
        (clients, activeNanoseconds) = (1, 200_000_000)
        (appendBytes, followerWindowEntries) = (Limits.appendBytes, Limits.followerWindowEntries)
        (commandBytes, walFileBytes, snapshotBytes) = (500 << 10, 2 << 20, 1 << 30)
        // In half of the simulations, flush entries early, so that a returning node catches up from the leader's
        // segments instead of its memory.
        (flushBytes, logFilesBehind) = random.pick([(1, 1), (1 << 20, 20)])
        guard Scenario.kindsOfCapacity.contains(kind) else { return }
        commandBytes = 16 << 10
        walFileBytes = 128 << 10
        logFilesBehind = 2
        snapshotBytes = random.pick([256 << 10, 8 << 20])
        upgrades = true
    }

    /// Randomly lowers the send window and buffer sizes, so that backpressure also occurs with the small data volumes
    /// of ordinary simulations.
    mutating func drawBudgets(seed: UInt64) {
        var random = Randomness.of("budgets", seed: seed)
        sendWindowBytes = random.pick([500, 4 << 10, sendWindowBytes])
        network.bufferBytes = random.pick([16 << 10, 128 << 10])
        shortFrameBytes = random.pick([0, shortFrameBytes])
    }

    /// Whether the simulation runs one of the load scenarios in `Scenario.kindsOfLoad`.
    var isForLoad: Bool { scenarios.contains { Scenario.kindsOfLoad.contains($0.kind) } }
}
