import FlotillaKernel
import FlotillaWire

/// A scenario in which the access file changes while nodes are running.
extension World {
    /// Restricts a client to reads, then revokes all of its permissions, and then restores them. Each change must take
    /// effect immediately, including on open connections.
    func tryLostRights(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let request = startRequest(&random, machine: "list", on: Array(nodes.prefix(3)))
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: nodes[0]), lead(cluster, nodes[0]),
            let server = leader(of: cluster)?.server
        else { return false }
        // Before revoking permissions, open one session and start opening a second, because the node must handle both
        // states.
        _ = monitoredSession(of: server, on: nodes[0], scenarioClient)
        _ = scenarioClient.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 3_000), of: nodes[0])
        wait(random.time(0...random.pick([1_000_000, 50_000_000])))
        giveScenarioClient("read scenario*")
        expect(.forbidden, for: "a write", in: cluster, scenarioClient) { scenarioClient.append(2, to: $0, on: $1) }
        expect(nil, for: "a read", in: cluster, scenarioClient) { scenarioClient.list(in: $0, on: $1) }
        expect(.forbidden, from: .deleteCluster(server.uid, timeoutMilliseconds: 3_000), at: nodes[0], scenarioClient)

        giveScenarioClient(nil)
        // Send two requests. The first may fail because its old connection was closed, in which case the second tests a
        // new connection.
        for _ in 0..<2 {
            let asked = scenarioClient.ask(.listClusters(after: nil), of: nodes[0])
            guard reached("close a connection", advance(for: Self.healLimit) { scenarioClient.isOver(asked) }) else {
                return false
            }
            if scenarioClient.response(asked) != nil { fail(.kernel, "a client without any right is answered") }
        }
        // Wait before restoring the permissions, because nodes log a rejected request up to a second later and the
        // simulator checks that event.
        wait(2_500_000_000)
        giveScenarioClient(Self.allRights)
        return end(cluster, scenarioClient) && isGone(cluster)
    }

    private func giveScenarioClient(_ right: String?) {
        scenarioClientRight = right
        for computer in computers { computer.serving?.act { $0.engine.setAccess(accessRules) } }
    }
}
