import FlotillaConsensus
import FlotillaWire

/// Values that are derived from the whole roster (the list of known nodes), such as the current catalogue and the nodes
/// that take part in a census. A *census* collects the cluster names from all nodes to create a new catalogue.
package struct RosterSummary {
    /// The fleet IDs in the roster, in ascending order. Empty until the fleet has created its first catalogue.
    package let fleets: [FleetID]
    /// The nodes that may host members. All of them must report their cluster names when a new catalogue is created (a
    /// census), and the first node coordinates that process.
    package let electorate: [NodeID]
    /// A hash of `electorate`, with which nodes check that they have the same list. Never 0.
    package let electorateHash: UInt64
    package let unforgotten: [NodeID]
    package let candidates: Set<NodeID>
    /// The highest ballot that any node has promised to follow. A ballot identifies an attempt to create a catalogue.
    package let latest: Ballot
    /// The ID of the current catalogue, or `nil` while a new catalogue is needed or is being created.
    package let catalogue: ClusterID?

    package init(_ roster: Roster) {
        fleets = roster.fleets.sorted()
        electorate = roster.nodes.filter(\.mark.mayHaveServers).map(\.id)
        unforgotten = roster.nodes.filter { $0.mark != .forgotten }.map(\.id)
        candidates = roster.candidates
        electorateHash =
            electorate.flatMap { [$0.high, $0.low] }.reduce(0) { hash, word in
                var generator = SplitMix64(seed: hash ^ word)
                return generator.next()
            } | 1
        let all = roster.nodes.reduce(into: FleetFacts()) { $0.merge($1.facts) }
        latest = all.promised
        let isInForce = all.finished > .zero && all.finished >= all.promised && all.fleetsCovered >= fleets.count
        catalogue = isInForce ? all.finished.catalogue : nil
    }
}
