/// A fault or operator action in a simulation of automatic healing. The affected hosts and clusters are chosen when the
/// fault happens, because earlier faults change which hosts exist.
package enum FleetFault: String, Equatable, Sendable, CaseIterable {
    case outage = "host down for a while"
    case replacedHost = "host replaced under a new name"
    case lostHost = "host lost"
    case addedHost = "host added"
    case replacedDisk = "disk replaced"
    case unmountedDisk = "disk not mounted"
    case partialPartition = "partial partition"
    case lastingPartition = "lasting partial partition"
    case move = "move by an operator"
    case shrink = "shrink"
    case deletion = "deletion during an outage"
    /// All seed nodes (the initial `peers`) lose their disks. Clusters may lose their quorum, so this fault always
    /// comes last.
    case emptySeeds = "all seed nodes empty"

    /// Generates the faults for one simulation. Each simulation uses a random subset of the kinds, so that faults of
    /// the same kind accumulate.
    static func draw(seed: UInt64) -> [PlannedFault] {
        var random = Randomness.of("faults of a fleet", seed: seed)
        let kinds = [.replacedHost] + allCases.filter { $0 != .emptySeeds && random.chance(perMille: 500) }
        var faults = (0..<random.number(3...8)).map { _ in random.pick(kinds) }
        if random.chance(perMille: 300) { faults.insert(.shrink, at: 0) }
        if random.chance(perMille: 200) { faults.append(.emptySeeds) }
        var time: UInt64 = 0
        return faults.enumerated().map { number, fault in
            time += random.time(0...random.pick([2_000_000_000, 30_000_000_000]))
            return PlannedFault(number: number, time: time, fault: .fleet(fault))
        }
    }
}
