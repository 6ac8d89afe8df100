import FlotillaTestNode

@testable import FlotillaClient

extension Bench {
    /// Polls on the client's event loop until a condition on the client's internal state holds. If the condition never
    /// holds, the suite's time limit stops the test.
    func clientHas(_ holds: @escaping @Sendable (ClientCore, ClusterRoute) -> Bool) async throws {
        let name = cluster.name
        var isSo = false
        while !isSo {
            isSo = try await client.onLoop { core, complete in complete(.success(holds(core, core.cluster(name)))) }
        }
    }
}

extension FlotillaClient {
    /// Polls on the event loop until a condition on the internal state holds, for a client that has no `Bench`.
    func waitForCore(_ holds: @escaping @Sendable (ClientCore) -> Bool) async throws {
        var isSo = false
        while !isSo {
            try Task.checkCancellation()
            isSo = try await onLoop { core, complete in complete(.success(holds(core))) }
        }
    }
}
