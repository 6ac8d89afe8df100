import FlotillaWire
import Synchronization

/// The fleet in which a client has looked for clusters. The client creates none in any other.
final class KnownFleet: Sendable {
    private let identities = Mutex<Set<FleetID>>([])

    /// Whether an answer comes from that fleet. The first fleet that answers is the client's.
    func admits(_ search: ClusterSearch) -> Bool {
        identities.withLock { known in
            guard known.isEmpty || !known.isDisjoint(with: search.fleets) else { return false }
            known.formUnion(search.fleets)
            return true
        }
    }
}
