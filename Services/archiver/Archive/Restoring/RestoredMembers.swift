import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// Adds the further members of a restored cluster, one by one.
struct RestoredMembers {
    private static let patience = Duration.seconds(60)

    let client: FlotillaClient
    let name: ClusterName
    /// Reports a step, and a long wait.
    let step: (String) -> Void
    let report: (String) -> Void

    /// Returns once the cluster has a voter on each node.
    ///
    /// - Parameter voters: how many of the nodes, from the first on, have one already.
    /// - Throws: `RestoreFailure`.
    func add(on nodes: [NodeName], after voters: Int = 1) async throws {
        let cluster = client.cluster(name, of: Counter.self)
        for (position, node) in nodes.enumerated().dropFirst(voters) {
            step("adding \(name)@\(node)")
            do {
                try await waitForVote(of: try await add(node, to: cluster), on: node, in: cluster)
            } catch {
                let done = nodes[..<position].map(\.description).joined(separator: ", ")
                throw RestoreFailure(
                    cause: error,
                    advice: """
                        Cluster \(name) stays. It has all data, and voters on \(done). Don't restore it again. See \
                        `flotilla member list --cluster \(name)`, and \(advice(toAdd: nodes[position...])).
                        """)
            }
        }
    }

    func advice(toAdd missing: ArraySlice<NodeName>) -> String {
        let commands = missing.map { "`flotilla member add \(name)@\($0)`" }
        return missing.isEmpty
            ? "nothing is left to do" : "add the members that it lacks: \(commands.joined(separator: ", "))"
    }

    private func add(_ node: NodeName, to cluster: ClusterClient<Counter>) async throws -> ServerUID {
        let giveUp = ContinuousClock.now + Self.patience
        while true {
            do { return try await cluster.addMember(on: node, timeout: Self.patience).member } catch let error
                as FlotillaError where error.code == .clusterChangeNotPermitted && ContinuousClock.now < giveUp
            {
                // The previous member's promotion to voter may not be committed yet.
                try await Task.sleep(for: .milliseconds(50))
            } catch let error as FlotillaError where error.code == .alreadyMember {
                // An interrupted restore has added it, or a host has joined its store.
                let members = try await cluster.members(timeout: Self.patience).configuration.members
                guard let member = members.first(where: { $0.id.node == node }) else { throw error }
                return member.uid
            }
        }
    }

    /// Waits up to ten minutes for a member to become a voter, and reports every ten seconds.
    private func waitForVote(
        of member: ServerUID, on node: NodeName, in cluster: ClusterClient<Counter>
    ) async throws {
        let giveUp = ContinuousClock.now + .seconds(600)
        while true {
            do { return try await cluster.waitForVote(of: member, timeout: .seconds(10)) } catch let error
                as FlotillaError where error.code == .notUpToDate && ContinuousClock.now < giveUp
            { report("waiting for \(name)@\(node) to get the log") }
        }
    }
}
