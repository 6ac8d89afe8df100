import FlotillaMachines
import FlotillaWire
import NIOCore

/// The store of the node at the client's endpoint (`ClientConfiguration.ownStore`).
extension FlotillaClient {
    /// Waits until the client's node has its store, if it is the client of a store. Before that the node may know no other
    /// node, and would take itself for the whole fleet.
    ///
    /// - Throws: `FlotillaError` with `busy` if the node has no store before the deadline.
    package func waitForOwnStore(timeout: Duration?) async throws { try await waitForOwnStore(deadline(timeout)) }

    func waitForOwnStore(_ deadline: NIODeadline) async throws {
        guard let store = configuration.ownStore else { return }
        let (door, isThere): (NodeAddress, Bool) = try await onLoop { core, complete in
            complete(.success((core.endpoints[0], core.cluster(store).located != nil)))
        }
        while !isThere {
            do throws(FlotillaError) {
                let request = ClientRequest.locate(cluster: store, waits: false, timeoutMilliseconds: 0)
                let answer = try await send(request, to: door, deadline)
                return try await onLoop { core, complete in
                    core.handleLocateAnswer(core.cluster(store), from: door, .success(answer))
                    complete(.success(()))
                }
            } catch {
                guard [.unknownCluster, .unreachable, .timeout].contains(error.code) else { throw error }
                guard deadline > .now() else {
                    throw FlotillaError(
                        .busy, "no cluster is created before this node has store \(store): \(error.message)")
                }
            }
            try await pause(before: deadline)
        }
    }

    /// Waits a moment until the store has a leader, and the node at an address is ready and has caught up in the store.
    ///
    /// - Throws: `FlotillaError` with what is missing.
    package func checkServing(_ store: ClusterName, at address: NodeAddress) async throws {
        _ = try await cluster(store, of: Counter.self).members(timeout: .seconds(1))
        try await perform(.awaitReadiness(store: store), at: address, .now() + .seconds(1))
    }
}
