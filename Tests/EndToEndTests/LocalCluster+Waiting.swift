import FlotillaClient
import FlotillaWire

/// Helpers that wait for followers. A reply proves only that a majority has stored a change, and even the start of a
/// cluster does not wait long for its last member.
extension LocalCluster {
    /// Waits until the nodes host voters of an idle cluster that follow one leader, and that have stored and applied
    /// the same log.
    ///
    /// - Parameter names: the nodes to check, which must include the leader's node; `nil` for all nodes.
    func waitForAgreement(in cluster: String, among names: [String]? = nil) async throws {
        try await wait("agreement in \(cluster)", on: names) { overviews in
            let members = overviews.compactMap { $0.member(of: cluster) }
            let voters = members.filter { $0.state == "follower" || $0.leader == $0.id }
            let positions: Set<String> = ["last_index", "durable_index", "applied_index"]
            let indexes = voters.flatMap(\.values).filter { positions.contains($0.name) }.map(\.value)
            guard voters.count == overviews.count, let leader = voters.first(where: { $0.leader == $0.id }) else {
                return false
            }
            return voters.allSatisfy { $0.leader == leader.id } && Set(indexes).count == 1
        }
    }

    /// Waits until the overviews of the nodes fulfil a condition.
    ///
    /// - Parameter names: the nodes to ask; `nil` for all nodes.
    func wait(_ what: String, on names: [String]? = nil, until holds: ([NodeOverview]) -> Bool) async throws {
        let asked = names?.map { self[$0] } ?? nodes
        let addresses = asked.map { NodeAddress(host: "127.0.0.1", port: $0.port) }
        let observer = try await client(of: asked)
        do {
            _ = try await eventually(what) { () -> Bool? in
                var overviews: [NodeOverview] = []
                for address in addresses { overviews.append(try await observer.overview(at: address)) }
                return holds(overviews) ? true : nil
            }
        } catch {
            await observer.shutdown()
            throw error
        }
        await observer.shutdown()
    }
}

extension NodeOverview {
    /// Returns the node's member of a cluster, unless that member is lost.
    func member(of cluster: String) -> Server? {
        servers.first { $0.cluster.description == cluster && $0.state != "lost" }
    }
}
