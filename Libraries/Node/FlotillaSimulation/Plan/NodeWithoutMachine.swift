/// A node that lacks the state machine of one cluster, from some point in the fault phase until all other faults are
/// healed.
///
/// The node's member of that cluster is halted. The cluster's other members, and the other clusters on the node, must
/// continue to work.
package struct NodeWithoutMachine: Equatable, Sendable {
    package var node: Int
    /// The number of the cluster whose state machine is missing.
    package var cluster: Int
    /// The time at which the node loses the state machine, in thousandths of the fault phase.
    package var start: Int

    /// Returns a random instance of this fault for one seed in five, and `nil` for the other seeds.
    static func draw(seed: UInt64, nodes: Int, clusters: Int) -> NodeWithoutMachine? {
        var random = Randomness.of("outsider", seed: seed)
        guard random.chance(perMille: 200) else { return nil }
        return NodeWithoutMachine(
            node: random.number(0...(nodes - 1)), cluster: random.number(0...(clusters - 1)),
            start: random.number(0...900))
    }
}

extension NodeWithoutMachine: CustomStringConvertible {
    /// A description of which node lacks which cluster's state machine, and from when.
    package var description: String { "n\(node + 1) lacks the machine of cluster \(cluster) after \(start) per mille" }
}
