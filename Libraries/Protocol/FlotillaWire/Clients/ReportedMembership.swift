/// A member's view of its cluster, as reported in a node's overview.
package struct ReportedMembership: Equatable, Sendable {
    /// A member in the cluster's configuration.
    package struct Seat: Equatable, Sendable {
        package var node: NodeName
        package var isVoter: Bool
        /// Whether the member is part of a move whose old and new member count as one vote.
        package var sharesVote: Bool
        /// Whether the reporting member considers this member to be running and reachable.
        package var isUp: Bool

        package init(node: NodeName, isVoter: Bool = true, sharesVote: Bool = false, isUp: Bool = true) {
            self.node = node
            self.isVoter = isVoter
            self.sharesVote = sharesVote
            self.isUp = isUp
        }
    }

    package var cluster: ClusterID
    package var seats: [Seat]
    /// Whether the member's state machine applies committed entries.
    package var appliesEntries: Bool
    /// Whether the deletion of the cluster is committed.
    package var isEnding: Bool

    package init(cluster: ClusterID, seats: [Seat], appliesEntries: Bool = true, isEnding: Bool = false) {
        self.cluster = cluster
        self.seats = seats
        self.appliesEntries = appliesEntries
        self.isEnding = isEnding
    }
}

extension ClusterConfiguration {
    /// Returns the members in the form in which an overview reports them.
    package func seatList(isUp: (ServerUID) -> Bool = { _ in true }) -> [ReportedMembership.Seat] {
        members.map {
            ReportedMembership.Seat(
                node: $0.id.node, isVoter: $0.isVoter, sharesVote: sharedSeat?.involves($0.uid) == true,
                isUp: isUp($0.uid))
        }
    }
}
