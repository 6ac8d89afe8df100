import FlotillaClient
import FlotillaFleet
import FlotillaWire

/// A finding of `flotilla health`, in the form in which it is printed as JSON.
struct HealthProblem: Encodable {
    enum Code: String, Encodable {
        case unreachable
        case candidateDisk = "candidate_disk"
        case noLeader = "no_leader"
        case noWriteQuorum = "no_write_quorum"
        case clusterLost = "cluster_lost"
        case incomplete
    }

    var code: Code
    var node: String?
    var cluster: String?
    var message: String

    static func incomplete(_ message: String) -> Self { Self(code: .incomplete, message: message) }

    /// Returns a problem for each node that did not respond to every request, or that uses an unexpected data
    /// directory.
    ///
    /// - Parameter listed: the nodes that have responded to the request for their cluster list.
    static func ofNodes(in state: FleetState, listed: Set<NodeName>) -> [Self] {
        let responding = Set(state.nodes.map(\.node.name))
        let registered = state.roster?.nodes.filter(\.mark.mayHaveServers).map(\.name) ?? []
        let missing = responding.union(listed).union(registered).subtracting(responding.intersection(listed))
        let reasons = Dictionary(
            state.silent.map { ($0.name?.description ?? "\($0.address)", $0.description) }
                + missing.map { ("\($0)", "node \($0) did not respond") },
            uniquingKeysWith: { first, _ in first })
        let candidates = state.nodes.filter(state.isCandidate).map(\.node.name).map {
            Self(code: .candidateDisk, node: "\($0)", message: Eligibility.Obstacle.candidate.reason(on: $0))
        }
        return reasons.sorted { $0.key < $1.key }.map { Self(code: .unreachable, node: $0.key, message: $0.value) }
            + candidates
    }
}
