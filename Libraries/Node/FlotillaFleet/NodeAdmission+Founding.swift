import FlotillaConsensus
import FlotillaWire

extension NodeAdmission {
    /// Decides whether a node without data may start a new fleet. A node that has lost its data directory looks like a
    /// new node, so it first waits for an existing fleet to connect to it.
    package struct Founding {
        private static let reason =
            "it has just started without data, and an existing fleet may be about to connect to it"

        private let until: Instant

        package init(after delay: Duration, now: Instant) { until = now + delay }

        /// Returns the reason why a node with this roster (list of known nodes) must not yet create a cluster or become
        /// ready, or `nil` if there is no such reason.
        package func obstacle(with roster: Roster, at now: Instant) -> String? {
            now < until && roster.isUnused ? Self.reason : nil
        }
    }
}

extension Roster {
    /// Whether no node in the roster has ever hosted a member. A node whose own row has not arrived has no zone, and is
    /// assumed to have hosted members.
    var isUnused: Bool { nodes.allSatisfy { $0.id.isPlaceholder || !$0.isUsed && $0.zone != nil } }
}
