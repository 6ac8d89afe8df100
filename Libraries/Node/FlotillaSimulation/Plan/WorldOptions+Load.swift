import FlotillaWire

extension WorldOptions {
    /// A world for one trial of load. It has no faults, and its messages have their real sizes, so that the trial can
    /// check bytes and latencies.
    init(for kind: Trial.Kind, seed: UInt64) {
        self.init()
        var random = Randomness.of("load", seed: seed)
        trials = [Trial(kind: kind, seed: random.bits())]
        clusters = [Cluster(name: "counter0", machine: "counter", members: [0, 1, 2])]
        (clients, activeNanoseconds) = (1, 200_000_000)
        (appendBytes, followerWindowEntries) = (Limits.appendBytes, Limits.followerWindowEntries)
        (commandBytes, walFileBytes, snapshotBytes) = (500 << 10, 2 << 20, 1 << 30)
        // In half of the worlds, a returning node gets its entries from segments.
        (flushBytes, logFilesBehind) = random.pick([(1, 1), (1 << 20, 20)])
        guard Trial.kindsOfCapacity.contains(kind) else { return }
        commandBytes = 16 << 10
        walFileBytes = 128 << 10
        logFilesBehind = 2
        snapshotBytes = random.pick([256 << 10, 8 << 20])
        upgrades = true
    }

    /// Draws small budgets, so that the little data of other worlds has to wait, too.
    mutating func drawBudgets(seed: UInt64) {
        var random = Randomness.of("budgets", seed: seed)
        sendWindowBytes = random.pick([500, 4 << 10, sendWindowBytes])
        network.bufferBytes = random.pick([16 << 10, 128 << 10])
        shortFrameBytes = random.pick([0, shortFrameBytes])
    }

    /// Whether the world is one for a trial of load.
    var isForLoad: Bool { trials.contains { Trial.kindsOfLoad.contains($0.kind) } }
}
