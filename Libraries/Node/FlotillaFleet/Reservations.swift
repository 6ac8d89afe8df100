import FlotillaConsensus
import FlotillaWire

/// The memory and disk space that a node has reserved for members that are still being copied to it.
///
/// Many leaders choose target nodes at the same time from the same measurements. Without reservations, members that
/// each fit individually could together exceed a node's capacity.
package struct Reservations {
    private let timeout: Duration
    private var promises: [ServerUID: (size: MemberSize, until: Instant)] = [:]
    /// The part of the reserved sizes that has not been copied yet, and is therefore missing from the node's measured
    /// usage.
    package private(set) var outstanding = MemberSize.zero

    /// Creates an empty set of reservations.
    ///
    /// - Parameter timeout: How long a member without a leader keeps its reservation.
    package init(timeout: Duration) { self.timeout = timeout }

    package mutating func add(_ size: MemberSize, for member: ServerUID, at now: Instant) {
        guard size != .zero else { return }
        promises[member] = (size, now + timeout)
        outstanding = outstanding + size
    }

    /// Recomputes `outstanding`, and removes the reservations of copies that have ended or have had no leader for too
    /// long.
    ///
    /// - Parameter copy: Returns a member's current size and whether it has a leader, or `nil` if its copy has ended.
    package mutating func update(at now: Instant, copy: (ServerUID) -> (size: MemberSize, hasLeader: Bool)?) {
        outstanding = .zero
        for (member, promise) in promises {
            guard let (size, hasLeader) = copy(member), hasLeader || now < promise.until else {
                promises[member] = nil
                continue
            }
            if hasLeader { promises[member]?.until = now + timeout }
            outstanding = outstanding + (promise.size - size)
        }
    }
}
