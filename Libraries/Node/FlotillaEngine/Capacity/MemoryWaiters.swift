import FlotillaConsensus

/// The members that are halted because their state did not fit into memory, with an estimate of the memory that each
/// member needs.
struct MemoryWaiters {
    /// The minimum time between a member's halt and the next attempt to restart the member.
    private static let pause = Duration.seconds(5)

    private var waiting: [(slot: Int, bytes: Int, since: Instant)] = []

    /// The memory that the smallest halted member needs, or 0 if no member is halted.
    var leastBytes: Int { waiting.lazy.map(\.bytes).min() ?? 0 }

    func contains(_ slot: Int) -> Bool { waiting.contains { $0.slot == slot } }

    func bytes(neededBy slot: Int) -> Int? { waiting.first { $0.slot == slot }?.bytes }

    mutating func add(_ slot: Int, needing bytes: Int, at now: Instant) { waiting.append((slot, bytes, now)) }

    mutating func remove(_ slot: Int) { waiting.removeAll { $0.slot == slot } }

    /// Returns the slot of the smallest halted member that fits into `free` bytes and has waited at least `pause`.
    func next(within free: Int, at now: Instant) -> Int? {
        waiting.filter { $0.bytes <= free && now - $0.since >= Self.pause }.min { $0.bytes < $1.bytes }?.slot
    }
}
