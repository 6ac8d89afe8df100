import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

/// The results of the transfers of a `LeaderPlan`.
struct LeaderTransfers: Sendable {
    struct Failure: Sendable {
        var cluster: ClusterName
        var reason: String
        /// Whether a retry would fail too, because the client lacks the permission.
        var isFinal = false
    }

    var moved = 0
    var failures: [Failure] = []
}

extension FlotillaClient {
    /// Performs the leadership transfers in parallel. A failed transfer does not stop the other transfers.
    func transfer(_ moves: [LeaderPlan.Move]) async throws -> LeaderTransfers {
        let failures = try await inParallel(moves) { move -> LeaderTransfers.Failure? in
            do { try await self.anyCluster(move.cluster).transferLeadership(to: move.to) } catch let
                error as FlotillaError
            {
                if error.code == .alreadyLeader { return nil }
                return LeaderTransfers.Failure(
                    cluster: move.cluster, reason: error.message, isFinal: error.code == .forbidden)
            }
            return nil
        }.compactMap { $0 }
        return LeaderTransfers(moved: moves.count - failures.count, failures: failures)
    }
}
