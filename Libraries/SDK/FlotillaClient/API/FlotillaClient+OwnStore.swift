import FlotillaMachines
import FlotillaWire
import NIOCore

/// Calls that wait for or check the store of the embedded node to which the client belongs
/// (`ClientConfiguration.ownStore`).
extension FlotillaClient {
    /// Waits until the client's node hosts its store. Returns immediately if the client does not belong to a store.
    /// Until the store exists, the node may know no other nodes, and would act as if it were the whole fleet.
    ///
    /// - Throws: `FlotillaError` with the code `busy` if the node still has no store at the deadline.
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

    /// Checks that the store has a leader, and that the node at `address` is ready and has caught up with the store.
    /// Waits up to one second for each of the two conditions.
    ///
    /// - Throws: A `FlotillaError` that describes the unmet condition.
    package func checkServing(_ store: ClusterName, at address: NodeAddress) async throws {
        _ = try await anyCluster(store).members(timeout: .seconds(1))
        try await perform(.awaitReadiness(store: store), at: address, .now() + .seconds(1))
    }
}
