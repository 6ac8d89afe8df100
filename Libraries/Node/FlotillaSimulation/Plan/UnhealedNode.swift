/// A node that stays faulty after all other faults are healed. The other nodes must serve without it.
package struct UnhealedNode: Equatable, Sendable {
    /// The kind of fault that the node has.
    package enum Trouble: String, Equatable, Sendable, CaseIterable {
        case isOff = "is off"
        case isPaused = "stands still"
        case isCutOff = "is cut off"
        case hearsNobody = "hears nobody"
        case isHeardByNobody = "is heard by nobody"
        case hasStalledDisk = "has a disk that stands still"
    }

    /// The affected node. In 60% of cases, this is the node that hosts a cluster's leader at that time.
    package var target: Fault.Target
    package var trouble: Trouble

    /// Returns a random instance of this fault for about half of all seeds, and `nil` for the other seeds.
    static func draw(seed: UInt64, nodes: Int, clusters: Int) -> UnhealedNode? {
        var random = Randomness.of("straggler", seed: seed)
        guard random.chance(perMille: 500) else { return nil }
        let trouble = random.pick(Trouble.allCases)
        return random.chance(perMille: 600)
            ? UnhealedNode(target: .leader(random.number(0...(clusters - 1))), trouble: trouble)
            : UnhealedNode(target: .node(random.number(0...(nodes - 1))), trouble: trouble)
    }
}

extension UnhealedNode: CustomStringConvertible {
    /// A description of the affected node and its fault.
    package var description: String { "\(target) \(trouble.rawValue)" }
}
