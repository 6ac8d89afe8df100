import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Waits until the client's node has its store, if it is the client of a store. Before that the node may know no other
    /// node, and would take itself for the whole fleet.
    ///
    /// - Throws: `FlotillaError` with `busy` if the node has no store before the deadline.
    package func waitForOwnStore(timeout: Duration?) async throws {
        guard let store = configuration.ownStore else { return }
        let deadline = deadline(timeout)
        let (door, isThere): (NodeAddress, Bool) = try await onLoop { core, complete in
            complete(.success((core.endpoints[0], core.cluster(store).located != nil)))
        }
        while !isThere {
            do throws(FlotillaError) {
                let answer = try await send(
                    .locate(cluster: store, waits: false, timeoutMilliseconds: 0), to: door, deadline)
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
}
