import FlotillaWire
import Synchronization

/// Remembers the fleet in which a client has searched for clusters, so that the client never creates a cluster in a
/// different fleet.
final class KnownFleet: Sendable {
    private let identities = Mutex<Set<FleetID>>([])

    /// Returns whether a search result comes from the known fleet. The first fleet that responds becomes the known
    /// fleet.
    func admits(_ search: ClusterSearch) -> Bool {
        identities.withLock { known in
            guard known.isEmpty || !known.isDisjoint(with: search.fleets) else { return false }
            known.formUnion(search.fleets)
            return true
        }
    }
}
