import FlotillaConsensus
import FlotillaWire

/// The memory and the disk space that a node has promised to members which are still being copied to it.
///
/// Many leaders choose nodes at the same time from the same measurements. Without reservations, members that each fit
/// would fill a node together.
package struct Reservations {
    private let patience: Duration
    private var promises: [ServerUID: (size: MemberSize, until: Instant)] = [:]
    /// The part of the promised sizes that the node's measurements do not include yet.
    package private(set) var outstanding = MemberSize.zero

    /// - Parameter patience: how long a member without a leader keeps its reservation.
    package init(patience: Duration) { self.patience = patience }

    package mutating func add(_ size: MemberSize, for member: ServerUID, at now: Instant) {
        guard size != .zero else { return }
        promises[member] = (size, now + patience)
        outstanding = outstanding + size
    }

    /// - Parameter copy: returns the current state of a member, or `nil` if its copy has ended.
    package mutating func update(at now: Instant, copy: (ServerUID) -> (size: MemberSize, hasLeader: Bool)?) {
        outstanding = .zero
        for (member, promise) in promises {
            guard let (size, hasLeader) = copy(member), hasLeader || now < promise.until else {
                promises[member] = nil
                continue
            }
            if hasLeader { promises[member]?.until = now + patience }
            outstanding = outstanding + (promise.size - size)
        }
    }
}
