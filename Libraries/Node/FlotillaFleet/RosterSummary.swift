import FlotillaConsensus
import FlotillaWire

/// Values that are derived from the whole roster, such as the current catalogue and the nodes that take part in a
/// census.
package struct RosterSummary {
    /// The identities of the fleet, the lowest first; none before its first census.
    package let fleets: [FleetID]
    /// The nodes that may have servers. All of them must take part in a census, and the first coordinates it.
    package let electorate: [NodeID]
    /// Equal on nodes with equal electorates, and never 0.
    package let electorateHash: UInt64
    package let unforgotten: [NodeID]
    package let candidates: Set<NodeID>
    /// The highest ballot that any node has promised.
    package let latest: Ballot
    /// The catalogue in force; `nil` while a census is needed or under way.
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
