import FlotillaMachines
import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Deletes a whole cluster with all its data, and returns once that is committed. This can't be undone.
    ///
    /// By then, members on nodes that are up have usually been deleted. A node that is down deletes its member when it
    /// is back. Another cluster of the same name can be started at once.
    ///
    /// The client asks the current leader until the deadline. If an answer is lost, it asks the members' nodes
    /// whether they have stored the end of this very cluster.
    ///
    /// - Throws: `FlotillaError`:
    ///   - `unknownCluster` if no node that can be reached hosts a member, at most one node is silent, and this call has
    ///     not asked for the deletion yet.
    ///   - `refused` if all servers that can be reached are stopped or lost.
    ///   - `ambiguousName` if several clusters have the name.
    ///   - `noLeader`, `transferring` or `unreachable` if no leader could be asked before the deadline. Nothing was
    ///     deleted.
    ///   - `timeout` if a leader was asked, but did not confirm it in time. The cluster may still be deleted.
    ///
    ///   `CancellationError` if the task is cancelled between two attempts. The cluster may still be deleted then, too.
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

    /// Turns `unknownCluster` into `unreachable` if the cluster may be on nodes that are silent.
    package func doubting(_ error: FlotillaError, about name: ClusterName) async -> FlotillaError {
        guard error.code == .unknownCluster else { return error }
        // Without an answer of the catalogue, the nodes decide.
        if let reason = try? await registeredObstacle(to: name) { return FlotillaError(.unreachable, reason) }
        // Without an answer, nobody knows which disks are silent.
        guard (try? await mayBeOnSilentNodes(name)) ?? true else { return error }
        return FlotillaError(.unreachable, "can't determine whether the cluster exists: \(error.message)")
    }

    /// What the fleet says of a name that only the catalogue has. A deleted cluster stays there for a moment.
    private func registeredObstacle(to name: ClusterName) async throws -> String? {
        let (deadline, end) = (NIODeadline.now() + .seconds(2), NIODeadline.now() + .milliseconds(500))
        while case .search(let search)? = try await askAnyNode(.findCluster(name, size: 0), deadline),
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
            // The roster needs the right to all clusters. A search does not, and the node consults its roster for it.
            let answer = try await askAnyNode(.findCluster(name, size: 3), deadline)
            guard case .search(let search)? = answer, search.obstacle.isEmpty else { return true }
        }
        return try await onLoop { [known] core, complete in
            complete(.success(core.mayBeOnSilentNodes(core.cluster(name), roster: known)))
        }
    }

    /// Throws `unknownCluster` if no node that can be reached hosts a member. Endpoints that can't be reached get half
    /// of the time to come back, since they may host all members.
    private func refuseIfUnknown(_ name: ClusterName, _ deadline: NIODeadline) async throws {
        let isLed = try await onLoop { core, complete in complete(.success(core.cluster(name).leader != nil)) }
        let limit = NIODeadline.now() + .nanoseconds((deadline - .now()).nanoseconds / 2)
        var unknown: FlotillaError?
        while !isLed {
            do {
                _ = try await cluster(name, of: Counter.self).location(timeout: timeLeft(until: limit) / 2)
                return
            } catch let error as FlotillaError {
                let isEndpointSilent = try await silentNodes().contains { $0.isEndpoint }
                if error.code == .unknownCluster {
                    guard isEndpointSilent else { throw error }
                    unknown = error
                }
                // The last attempts have only milliseconds. If one gets no answer, the earlier answers still hold.
                guard let unknown, isEndpointSilent, error.code != .forbidden else { return }
                guard limit > .now() + .milliseconds(10) else { throw unknown }
            }
            try await pause(before: limit)
        }
    }

    /// The error for a cluster without a running server, if some server still holds its name.
    private func refusalOfIdleCluster(_ name: ClusterName, _ deadline: NIODeadline) async -> FlotillaError? {
        // Without an answer, the error of the nodes that were asked before stands.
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
        /// The cluster that was last asked. Once it is deleted, another one of the same name may be started.
        var found: Located?
        /// Whether an attempt may have deleted the cluster, or may still do so.
        var mayHappen = false

        /// The error to throw when the deadline has passed.
        func expired(_ error: FlotillaError) -> FlotillaError {
            // No leader was asked, so nothing was deleted. `timeout` would say that this is not known.
            guard mayHappen else {
                return error.code == .timeout ? FlotillaError(.noLeader, error.message, leader: error.leader) : error
            }
            return FlotillaError(
                timeoutWithOpenOutcome: "whether cluster \(name) is deleted is not known: \(error.message)")
        }
    }

    /// Asks the leader once.
    ///
    /// - Returns: whether the cluster is gone.
    private func tryToDelete(_ attempt: inout Deletion) async throws(FlotillaError) -> Bool {
        let deadline = attempt.deadline
        do throws(FlotillaError) {
            if attempt.mayHappen, let found = attempt.found, await isDeleted(found, attempt) { return true }
            // If the cluster may be gone already, there may never be a leader again.
            let patience = attempt.mayHappen ? min(deadline, .now() + Self.searchTime) : deadline
            let located = try await cluster(attempt.name, of: Counter.self).locateForChange(patience)
            // Before a leader may have taken the request, the client may only have remembered an earlier cluster.
            if attempt.mayHappen, let meant = attempt.found?.cluster, meant != located.cluster {
                throw FlotillaError(.unknownCluster, "the cluster that was named \(attempt.name) is not found any more")
            }
            attempt.found = located
            guard let leader = located.leader, let member = located.configuration.member(leader) else {
                throw FlotillaError(.noLeader, "the leader of \(attempt.name) is not a member of it")
            }
            return try await askToDelete(&attempt, leader, at: member.address)
        } catch {
            // Only a server that has stored the end says this.
            if error.code == .deleted { return true }
            // That no server answers for the cluster proves nothing: they may all be stopped.
            let isOpen = attempt.mayHappen && error.code == .unknownCluster
            guard error.isWorthRetrying || error.code == .timeout || isOpen, deadline > .now() else {
                throw attempt.expired(error)
            }
            return false
        }
    }

    /// The limit for a single question once the cluster may be gone.
    private static let searchTime = TimeAmount.seconds(1)

    /// Whether the node of some member has stored the end of the cluster. A node of an earlier release can't say.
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
