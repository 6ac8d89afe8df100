import FlotillaConsensus
import FlotillaWire

extension NodeAdmission {
    /// Decides whether an empty node may found a fleet. A node that has lost its disk looks like a new node, so it first
    /// gives its fleet time to dial it.
    package struct Founding {
        /// How long a refused claim counts. A dialler tries up to three addresses in turn, and each attempt may time out.
        private static let claimLifetime = Duration.seconds(15)

        private var reason = "it has just started without data, and an existing fleet may be about to connect to it"
        private var until: Instant

        package init(after delay: Duration, now: Instant) { until = now + delay }

        /// A fleet has claimed this node, but its release can't admit the node.
        package mutating func noteRefusedClaim(by node: Hello.Node, at now: Instant) {
            reason =
                "it has no data, and node \(node.name) at \(node.address) counts it as a node of an existing fleet. "
                + "To rejoin that fleet, add that node to the setting 'peers'"
            until = max(until, now + Self.claimLifetime)
        }

        /// Why the node with this roster must neither create a cluster nor become ready; `nil` if it may.
        package func obstacle(with roster: Roster, at now: Instant) -> String? {
            now < until && roster.isUnused ? reason : nil
        }
    }
}

extension Roster {
    /// Whether no node has ever had a server. A node of a release before 0.3 does not say.
    var isUnused: Bool { nodes.allSatisfy { $0.id.isStandIn || !$0.isUsed && $0.zone != nil } }
}
