import FlotillaMachines
import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Deletes a whole cluster with all its data, and returns once that is committed. This can't be undone.
    ///
    /// By then, members on nodes that are up have usually been deleted. A node that is down deletes its member when it
    /// is back. Another cluster of the same name can be started at once.
    ///
    /// The client asks the current leader until the deadline. A cluster that is gone after it was asked counts as deleted,
    /// so the call can be repeated.
    ///
    /// - Throws: `FlotillaError`:
    ///   - `unknownCluster` if no node that can be reached hosts a member, and this call has not asked for the deletion
    ///     yet.
    ///   - `noLeader`, `transferring` or `unreachable` if no leader could be asked before the deadline. Nothing was
    ///     deleted.
    ///   - `timeout` if a leader was asked, but did not confirm it in time. The cluster may still be deleted.
    ///
    ///   `CancellationError` if the task is cancelled between two attempts. The cluster may still be deleted then, too.
    public func deleteCluster(_ name: ClusterName, timeout: Duration? = nil) async throws {
        var attempt = Deletion(name: name, deadline: deadline(timeout))
        try await refuseIfUnknown(name, attempt.deadline)
        while try await !tryToDelete(&attempt) { try await pause(before: attempt.deadline) }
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

    /// The state of a call to `deleteCluster`.
    private struct Deletion {
        let name: ClusterName
        let deadline: NIODeadline
        /// The cluster as it was first found. Once it is deleted, another one of the same name may be started.
        var found: Located?
        /// Whether an attempt may have deleted the cluster, or may still do so.
        var mayHappen = false

        /// The error to throw when the deadline has passed.
        func expired(_ error: FlotillaError) -> FlotillaError {
            // No leader was asked, so nothing was deleted. `timeout` would say that this is not known.
            guard mayHappen else {
                return error.code == .timeout ? FlotillaError(.noLeader, error.message, leader: error.leader) : error
            }
            return FlotillaError(.timeout, "whether cluster \(name) is deleted is not known: \(error.message)")
        }
    }

    /// Asks the leader once.
    ///
    /// - Returns: whether the cluster is gone.
    private func tryToDelete(_ attempt: inout Deletion) async throws(FlotillaError) -> Bool {
        let deadline = attempt.deadline
        do throws(FlotillaError) {
            if attempt.mayHappen, let found = attempt.found, await isGone(found, attempt) { return true }
            // If the cluster may be gone already, there may never be a leader again.
            let patience = attempt.mayHappen ? min(deadline, .now() + Self.searchTime) : deadline
            let located: Located = try await onLoop { [name = attempt.name] core, complete in
                core.waitForLeader(of: name, deadline: patience, complete: complete)
            }
            if let meant = attempt.found?.cluster, meant != located.cluster { return true }
            attempt.found = located
            guard let leader = located.leader, let member = located.configuration.member(leader) else {
                throw FlotillaError(.noLeader, "the leader of \(attempt.name) is no member of it")
            }
            return try await askToDelete(&attempt, leader, at: member.address)
        } catch {
            if attempt.mayHappen, error.code == .unknownCluster || error.code == .deleted { return true }
            guard error.isWorthRetrying || error.code == .timeout, deadline > .now() else {
                throw attempt.expired(error)
            }
            return false
        }
    }

    /// The limit for a single question once the cluster may be gone.
    private static let searchTime = TimeAmount.seconds(1)

    /// Whether a majority of the members' nodes say that they do not host the cluster any more. A single node might
    /// only have lost its disk.
    private func isGone(_ found: Located, _ attempt: Deletion) async -> Bool {
        let addresses = found.configuration.members.map(\.address)
        let deadline = min(attempt.deadline, .now() + Self.searchTime)
        let request = ClientRequest.locate(cluster: attempt.name, waits: false, timeoutMilliseconds: 0)
        let gone = await withTaskGroup(of: Bool.self) { group in
            for address in addresses {
                group.addTask {
                    do throws(FlotillaError) {
                        guard case .located(let other) = try await self.send(request, to: address, deadline) else {
                            return false
                        }
                        return other.cluster != found.cluster
                    } catch {
                        return error.code == .unknownCluster
                    }
                }
            }
            return await group.reduce(0) { $1 ? $0 + 1 : $0 }
        }
        return gone > addresses.count / 2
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
