import FlotillaMachines
import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Permanently deletes a cluster and all its data.
    ///
    /// The call returns when the deletion is committed. By then, the running nodes have usually deleted their members.
    /// A node that is down deletes its member when the node returns. You can reuse the name immediately.
    ///
    /// The client retries with the current leader until the deadline. If a response is lost, the client asks the
    /// members' nodes whether they have recorded the deletion of the cluster's ID.
    ///
    /// Cancelling the task between two attempts throws `CancellationError`, but the cluster may still be deleted.
    ///
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `unknownCluster` if no reachable node hosts a member, at most one node is unreachable, and this call has not
    ///     requested the deletion yet.
    ///   - `refused` if all reachable members are stopped or in the `lost` state.
    ///   - `ambiguousName` if several clusters have the name.
    ///   - `noLeader`, `transferring` or `unreachable` if no leader accepted the request in time. Nothing was deleted.
    ///   - `timeout` if a leader was asked but did not confirm in time. The cluster may still be deleted.
    public func deleteCluster(_ name: ClusterName, timeout: Duration? = nil) async throws {
        var attempt = Deletion(name: name, deadline: deadline(timeout))
        do {
            try await refuseIfUnknown(name, attempt.deadline)
            while try await !tryToDelete(&attempt) { try await pause(before: attempt.deadline) }
        } catch let error as FlotillaError where error.code == .unknownCluster {
            if let refusal = await refusalOfIdleCluster(name, attempt.deadline) { throw refusal }
            throw await doubting(error, about: name)
        }
    }

    /// Converts `unknownCluster` to `unreachable` if the cluster may exist on unreachable nodes.
    package func doubting(_ error: FlotillaError, about name: ClusterName) async -> FlotillaError {
        guard error.code == .unknownCluster else { return error }
        // If the catalogue of cluster names does not respond, ignore the error and check for unreachable nodes below.
        if let reason = try? await registeredObstacle(to: name) { return FlotillaError(.unreachable, reason) }
        // If the check fails, the set of unreachable nodes is unknown, so assume that the cluster may exist.
        guard (try? await mayBeOnSilentNodes(name)) ?? true else { return error }
        return FlotillaError(.unreachable, "can't determine whether the cluster exists: \(error.message)")
    }

    /// Returns the fleet's explanation for a name that is in the catalogue but on no reachable node, or `nil` if the
    /// name is not registered. Retries for 500 ms, because a deleted cluster remains in the catalogue briefly.
    private func registeredObstacle(to name: ClusterName) async throws -> String? {
        let (deadline, end) = (NIODeadline.now() + .seconds(2), NIODeadline.now() + .milliseconds(500))
        while case .search(let search) = try await askAnyNode(.findCluster(name, size: 0), deadline),
            search.isRegistered
        {
            guard .now() < end else { return search.obstacle }
            try await pause(before: deadline)
        }
        return nil
    }

    private func mayBeOnSilentNodes(_ name: ClusterName) async throws -> Bool {
        let deadline = deadline(nil)
        var known: Roster?
        do { known = try await roster(deadline) } catch let error as FlotillaError where error.code == .forbidden {
            // Use a cluster search instead of reading the roster (the list of nodes), which requires permission for all
            // clusters. The node consults its own roster during the search.
            let answer = try await askAnyNode(.findCluster(name, size: 3), deadline)
            guard case .search(let search) = answer, search.obstacle.isEmpty else { return true }
        }
        return try await onLoop { [known] core, complete in
            complete(.success(core.mayBeOnSilentNodes(core.cluster(name), roster: known)))
        }
    }

    /// Throws `unknownCluster` if no reachable node hosts a member. Waits up to half of the remaining time for
    /// unreachable endpoints, because they may host all members.
    private func refuseIfUnknown(_ name: ClusterName, _ deadline: NIODeadline) async throws {
        let isLed = try await onLoop { core, complete in complete(.success(core.cluster(name).leader != nil)) }
        let limit = NIODeadline.now() + .nanoseconds((deadline - .now()).nanoseconds / 2)
        var unknown: FlotillaError?
        while !isLed {
            do {
                _ = try await anyCluster(name).location(timeout: timeLeft(until: limit) / 2)
                return
            } catch let error as FlotillaError {
                let isEndpointSilent = try await silentNodes().contains { $0.isEndpoint }
                if error.code == .unknownCluster {
                    guard isEndpointSilent else { throw error }
                    unknown = error
                }
                // Keep the `unknownCluster` error of an earlier attempt while an endpoint is unreachable. The last
                // attempts have only milliseconds left, and may fail with a timeout instead.
                guard let unknown, isEndpointSilent, error.code != .forbidden else { return }
                guard limit > .now() + .milliseconds(10) else { throw unknown }
            }
            try await pause(before: limit)
        }
    }

    /// Returns a `refused` error if no member is running, but a stopped or lost member still uses the cluster's name.
    private func refusalOfIdleCluster(_ name: ClusterName, _ deadline: NIODeadline) async -> FlotillaError? {
        // If the search fails, the caller reports its original error.
        guard case .search(let search)? = try? await askAnyNode(.findCluster(name, size: 0), deadline),
            let holder = search.holder, holder.state == .stopped || holder.state == .lost,
            holder.cluster == configuration.clusterIDs[name] ?? holder.cluster
        else { return nil }
        return FlotillaError(
            .refused,
            """
            no member of cluster \(name) runs, and \(holder.id) is \(holder.state): start the members, or delete each \
            (flotilla server delete)
            """)
    }

    /// The state of a call to `deleteCluster`.
    private struct Deletion {
        let name: ClusterName
        let deadline: NIODeadline
        /// The cluster to which the last request was sent. After the deletion, a new cluster may take the same name.
        var found: Located?
        /// Whether an attempt may have deleted the cluster, or may still do so.
        var mayHappen = false

        /// The error to throw when the deadline has passed.
        func expired(_ error: FlotillaError) -> FlotillaError {
            // No leader accepted the request, so nothing was deleted. `timeout` would imply an unknown outcome.
            guard mayHappen else {
                return error.code == .timeout ? FlotillaError(.noLeader, error.message, leader: error.leader) : error
            }
            return FlotillaError(
                timeoutWithOpenOutcome: "whether cluster \(name) is deleted is not known: \(error.message)")
        }
    }

    /// Makes one attempt to delete the cluster through its leader.
    ///
    /// - Returns: Whether the cluster is known to be deleted.
    private func tryToDelete(_ attempt: inout Deletion) async throws(FlotillaError) -> Bool {
        let deadline = attempt.deadline
        do throws(FlotillaError) {
            if attempt.mayHappen, let found = attempt.found, await isDeleted(found, attempt) { return true }
            // Limit the wait if the cluster may already be deleted, because a deleted cluster never elects a leader.
            let searchEnd = attempt.mayHappen ? min(deadline, .now() + Self.searchTime) : deadline
            let located = try await anyCluster(attempt.name).locateForChange(searchEnd)
            // Check that the name still refers to the same cluster ID once a leader may have accepted the deletion. A
            // different ID then belongs to a new cluster that must not be deleted. Before that point, the ID may
            // change, because the client may have cached an earlier cluster with the same name.
            if attempt.mayHappen, let meant = attempt.found?.cluster, meant != located.cluster {
                throw FlotillaError(.unknownCluster, "the cluster that was named \(attempt.name) is not found any more")
            }
            attempt.found = located
            guard let leader = located.leader, let member = located.configuration.member(leader) else {
                throw FlotillaError(.noLeader, "the leader of \(attempt.name) is not a member of it")
            }
            return try await askToDelete(&attempt, leader, at: member.address)
        } catch {
            // Only a member that has recorded the deletion returns `deleted`.
            if error.code == .deleted { return true }
            // `unknownCluster` does not prove the deletion, because all members may be stopped.
            let isOpen = attempt.mayHappen && error.code == .unknownCluster
            guard error.isWorthRetrying || error.code == .timeout || isOpen, deadline > .now() else {
                throw attempt.expired(error)
            }
            return false
        }
    }

    /// The time limit for each lookup after an attempt that may have deleted the cluster.
    private static let searchTime = TimeAmount.seconds(1)

    /// Returns whether any member's node has recorded the cluster's deletion.
    private func isDeleted(_ found: Located, _ attempt: Deletion) async -> Bool {
        let deadline = min(attempt.deadline, .now() + Self.searchTime)
        return await withTaskGroup(of: Bool.self) { group in
            for member in found.configuration.members {
                group.addTask {
                    // A node that does not answer has not confirmed the deletion.
                    (try? await self.inspect(attempt.name, found.cluster, at: member.address, deadline))?.isDeleted
                        ?? false
                }
            }
            return await group.contains(true)
        }
    }

    private func askToDelete(
        _ attempt: inout Deletion, _ leader: ServerUID, at address: NodeAddress
    ) async throws(FlotillaError) -> Bool {
        do throws(FlotillaError) {
            let request = ClientRequest.deleteCluster(
                leader, timeoutMilliseconds: attempt.deadline.millisecondsLeft)
            let response = try await send(request, to: address, attempt.deadline)
            guard case .done = response else { throw response.unexpected }
            return true
        } catch {
            switch error.code {
            case .timeout, .outcomeUnknown: attempt.mayHappen = true
            default: break
            }
            eventLoop.execute { [core, name = attempt.name] in
                core.value.forgetLeader(leader, of: name, hint: error.leader)
            }
            throw error
        }
    }
}
