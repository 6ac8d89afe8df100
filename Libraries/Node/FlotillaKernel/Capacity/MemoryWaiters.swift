import FlotillaConsensus

/// The servers that are halted because their states did not fit, and about how much each needs.
struct MemoryWaiters {
    /// The least time between two attempts of a server.
    private static let pause = Duration.seconds(5)

    private var waiting: [(slot: Int, bytes: Int, since: Instant)] = []

    /// What the smallest one needs; 0 if none waits.
    var leastBytes: Int { waiting.lazy.map(\.bytes).min() ?? 0 }

    func contains(_ slot: Int) -> Bool { waiting.contains { $0.slot == slot } }

    func bytes(neededBy slot: Int) -> Int? { waiting.first { $0.slot == slot }?.bytes }

    mutating func add(_ slot: Int, needing bytes: Int, at now: Instant) { waiting.append((slot, bytes, now)) }

    mutating func remove(_ slot: Int) { waiting.removeAll { $0.slot == slot } }

    /// The slot of the smallest one that fits now.
    func next(within free: Int, at now: Instant) -> Int? {
        waiting.filter { $0.bytes <= free && now - $0.since >= Self.pause }.min { $0.bytes < $1.bytes }?.slot
    }
}
