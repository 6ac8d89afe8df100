/// What a client has learned about a fleet in one round of requests.
package struct FleetObservation: Sendable {
    /// A node or an endpoint that did not respond.
    package struct Silence: Equatable, Sendable {
        /// The node's name, or `nil` for an endpoint whose node the client does not know.
        package var name: NodeName?
        package var address: NodeAddress
        /// The cause, in a sentence that names the node or its address.
        package var reason: String

        package init(name: NodeName?, address: NodeAddress, reason: String) {
            self.name = name
            self.address = address
            self.reason = reason
        }
    }

    /// The overviews of the nodes that responded.
    package var nodes: [NodeOverview]
    package var silent: [Silence]
    /// The fleet's list of its nodes, or `nil` if the list could not be read.
    package var roster: Roster?
    /// The clusters that are in the catalogue, but have no member on any node that responded.
    package var lostClusters: [ClusterName] = []
    /// A sentence for each part of the observation that failed, other than the requests to the nodes in `silent`.
    package var gaps: [String] = []

    package init(nodes: [NodeOverview], silent: [Silence] = [], roster: Roster? = nil) {
        self.nodes = nodes
        self.silent = silent
        self.roster = roster
    }
}
