import FlotillaFleet
import FlotillaWire

/// The restores on this node that must leave capacity for the node's other clusters, and how much data each has
/// received.
struct RestoreLimits {
    private var limits: [ServerUID: (exempt: MemberSize, receivedBytes: Int)] = [:]

    var members: some Collection<ServerUID> { limits.keys }

    mutating func add(_ member: ServerUID, exempt: MemberSize) { limits[member] = (exempt, 0) }

    mutating func remove(_ member: ServerUID) { limits[member] = nil }

    mutating func noteReceived(_ bytes: Int, by member: ServerUID) { limits[member]?.receivedBytes += bytes }

    func exemptSize(of member: ServerUID) -> MemberSize? { limits[member]?.exempt }

    /// Returns the admission check for a member that is about to grow by `more`, or `nil` if the restore has no limit.
    func eligibility(of member: ServerUID, withState stateBytes: Int, growingBy more: MemberSize) -> Eligibility? {
        limits[member].map { exempt, receivedBytes in
            let present = MemberSize(memoryBytes: stateBytes, diskBytes: receivedBytes)
            return Eligibility(for: .addition, size: present + more, counted: present, share: .restore(exempt: exempt))
        }
    }
}
