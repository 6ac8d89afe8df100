import FlotillaConsensus
import FlotillaWire

extension NodeAdmission {
    /// Decides whether a node without data may start a new fleet. A node that has lost its data directory looks like a
    /// new node, so it first waits for an existing fleet to connect to it.
    package struct Founding {
        /// How long this node refrains from starting a new fleet after a node of an existing fleet has tried and failed
        /// to admit it. The other node tries up to three addresses in sequence, and each attempt may time out.
        private static let claimLifetime = Duration.seconds(15)

        private var reason = "it has just started without data, and an existing fleet may be about to connect to it"
        private var until: Instant

        package init(after delay: Duration, now: Instant) { until = now + delay }

        /// Records that `node` considers this node part of an existing fleet, but runs a release that cannot admit this
        /// node. Extends the period in which this node must not start a new fleet.
        package mutating func noteRefusedClaim(by node: Hello.Node, at now: Instant) {
            reason =
                "it has no data, and node \(node.name) at \(node.address) counts it as a node of an existing fleet. "
                + "To rejoin that fleet, add that node to the setting 'peers'"
            until = max(until, now + Self.claimLifetime)
        }

        /// Returns the reason why a node with this roster (list of known nodes) must not yet create a cluster or become
        /// ready, or `nil` if there is no such reason.
        package func obstacle(with roster: Roster, at now: Instant) -> String? {
            now < until && roster.isUnused ? reason : nil
        }
    }
}

extension Roster {
    /// Whether no node in the roster has ever hosted a member. A node of a release before 0.3 reports neither this fact
    /// nor a zone, and is assumed to have hosted members.
    var isUnused: Bool { nodes.allSatisfy { $0.id.isPlaceholder || !$0.isUsed && $0.zone != nil } }
}
