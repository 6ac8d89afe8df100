import FlotillaConsensus
import FlotillaWire

/// The other members of a cluster that must be replaced, as far as one member knows. Followers keep this record too,
/// because they may become leader later.
package struct UnusableMembers {
    /// The time after which a request for a replacement is discarded, because the member may have been repaired in the
    /// meantime.
    private static let requestLifetime = Duration.seconds(5)

    /// The members whose nodes have reported that the member's data is lost.
    package private(set) var lost: [ServerUID] = []
    private var requests: [(member: ServerUID, until: Instant)] = []

    package init() {}

    package var isEmpty: Bool { lost.isEmpty && requests.isEmpty }

    /// The running members that have recently asked for a replacement.
    package var corrupted: [ServerUID] { requests.map(\.member) }

    package mutating func noteLoss(of member: ServerUID) { if !lost.contains(member) { lost.append(member) } }

    package mutating func noteReturn(of member: ServerUID) { lost.removeAll { $0 == member } }

    package mutating func noteRequest(by member: ServerUID, at now: Instant) {
        requests = requests.filter { $0.member != member } + [(member, now + Self.requestLifetime)]
    }

    /// Removes the expired requests, and the members that have left the cluster.
    ///
    /// - Returns: Whether a member has left the cluster.
    package mutating func update(at now: Instant, hasLeft: (ServerUID) -> Bool) -> Bool {
        let wasReplaced = (lost + corrupted).contains(where: hasLeft)
        lost.removeAll(where: hasLeft)
        requests.removeAll { hasLeft($0.member) || $0.until <= now }
        return wasReplaced
    }
}
