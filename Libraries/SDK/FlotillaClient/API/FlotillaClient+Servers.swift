import FlotillaMachines
import FlotillaWire
import NIOCore

/// Operator calls that control individual members. Except for `leaveAndStop` and `leaveAndDelete`, the calls do not
/// consult the cluster's other members.
///
/// Each call returns when the member's node has completed the request. `outcomeUnknown` means that the request was
/// sent, and that the node may or may not execute it.
extension FlotillaClient {
    /// Starts a stopped member.
    ///
    /// The member keeps its data and catches up with the other members.
    ///
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `alreadyStarted` if the member is running.
    ///   - `unknownServer` if the node hosts no member of the cluster.
    ///   - `halted` if the member's files are corrupted.
    ///   - `unreachable` if the node cannot be reached.
    ///   - `outcomeUnknown` if the request was sent but no response arrived.
    public func startServer(_ server: ServerID, timeout: Duration? = nil) async throws {
        try await control(server, .start, timeout)
    }

    /// Starts one member of a new cluster, with IDs that you choose.
    ///
    /// Call this method for each member, with the same `cluster` and `members`. Then call `triggerElection` for one
    /// member, because the members do not start the first election automatically. Unless you need to choose the IDs,
    /// use `startCluster`, which performs all these steps.
    ///
    /// - Parameters:
    ///   - machine: The name under which the state machine is registered on the nodes.
    ///   - settings: The encoded configuration of the state machine.
    ///   - members: All initial members of the cluster.
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `alreadyStarted` if a member with this ID is running on the node.
    ///   - `notNew` if a member with this ID existed before.
    ///   - `clusterExists` if another cluster has the name.
    ///   - `unknownMachine` if the state machine is not registered.
    ///   - `invalidArgument` if an argument is invalid.
    ///   - `unreachable` if a node is unknown.
    package func startServer(
        on node: NodeName, of cluster: ClusterID, named name: ClusterName, machine: String,
        settings: ByteBuffer = ByteBuffer(), members: [ClientRequest.StartServer.Member], timeout: Duration? = nil
    ) async throws {
        let deadline = deadline(timeout)
        let request = ClientRequest.startServer(
            ClientRequest.StartServer(
                cluster: cluster, name: name, machine: machine, machineConfiguration: settings, members: members,
                timeoutMilliseconds: deadline.millisecondsLeft))
        let address = try await address(of: node, deadline)
        do throws(FlotillaError) {
            let response = try await send(request, to: address, of: node, deadline)
            guard case .done = response else { throw response.unexpected }
        } catch {
            throw error.treatingTimeoutAsUnknown
        }
    }

    /// Stops a member until you start the member again or restart its node.
    ///
    /// The member keeps its data. The call does nothing if the member is already stopped.
    ///
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `unknownServer` if the node hosts no member of the cluster.
    ///   - `deleted` if the cluster is being deleted.
    ///   - `unreachable` if the node cannot be reached.
    ///   - `outcomeUnknown` if the request was sent but no response arrived.
    public func stopServer(_ server: ServerID, timeout: Duration? = nil) async throws {
        try await control(server, .stop, timeout)
    }

    /// Restarts a running member, or starts a stopped member.
    ///
    /// - Parameters:
    ///   - server: The name of the member.
    ///   - retryingApply: Whether to retry log entries that have crashed the node twice. If `false`, the member remains
    ///     halted at those entries.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: The same errors as `stopServer(_:timeout:)` and `startServer(_:timeout:)`.
    public func restartServer(_ server: ServerID, retryingApply: Bool = false, timeout: Duration? = nil) async throws {
        try await control(server, retryingApply ? .retryApply : .restart, timeout)
    }

    /// Permanently deletes a member's data from its node.
    ///
    /// The member may be running, stopped or corrupted. The call does nothing if the node hosts no such member.
    ///
    /// The call does not remove the member from its cluster. A cluster that still lists the member creates an empty
    /// replacement, which catches up with the other members. To prevent that, remove the member first, or use
    /// `leaveAndDelete(_:timeout:)`.
    ///
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `unreachable` if the node cannot be reached.
    ///   - `outcomeUnknown` if the request was sent but no response arrived.
    public func deleteServer(_ server: ServerID, timeout: Duration? = nil) async throws {
        try await control(server, .delete, timeout)
    }

    /// Permanently deletes the data of the member with the given ID.
    ///
    /// This method works like `deleteServer(_:timeout:)`, but does not affect other members with the same name.
    public func deleteServer(_ server: ServerID, uid: ServerUID, timeout: Duration? = nil) async throws {
        try await control(server, uid: uid, .delete, timeout)
    }

    /// Lists the members that a node hosts under the given name.
    ///
    /// - Returns: At most one running or stopped member, and any members in the `lost` state.
    /// - Throws: `FlotillaError` with the code `unreachable` if the node cannot be reached.
    public func servers(named server: ServerID, timeout: Duration? = nil) async throws -> [ServerSummary] {
        let deadline = deadline(timeout)
        let address = try await address(of: server.node, deadline)
        return try await inspect(try ClusterName(server.name), at: address, of: server.node, deadline).servers
    }

    /// Asks a node for its members of clusters named `name`, and whether `cluster` has been deleted.
    func inspect(
        _ name: ClusterName, _ cluster: ClusterID? = nil, at address: NodeAddress, of node: NodeName? = nil,
        _ deadline: NIODeadline
    ) async throws -> ServerPage {
        let response = try await ask(.inspectCluster(name, cluster), at: address, of: node, deadline)
        guard case .fleet(.servers(let page)) = response else { throw response.unexpected }
        return page
    }

    /// Recovers from a permanent loss of quorum by making one member the only member of its cluster.
    ///
    /// - Warning: This operation can lose data. Acknowledged commands that are missing from this member's Raft log are
    ///   lost, and unacknowledged commands in the log take effect. The other members must never run again, so delete
    ///   those members or their nodes' data directories.
    ///
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `unknownServer` or `unknownCluster` if the member is not running on its node.
    ///   - `refused` if the member is still in contact with a leader or a majority after up to three seconds.
    ///   - `halted` if the member's state machine has failed.
    ///   - `unreachable` if the node cannot be reached.
    ///   - `outcomeUnknown` if the request was sent but no response arrived.
    public func shrinkCluster(to server: ServerID, timeout: Duration? = nil) async throws {
        try await control(server, .shrink, timeout)
    }

    /// Makes the member with the given ID the only member of its cluster.
    ///
    /// - Warning: This operation can lose data. See `shrinkCluster(to:timeout:)` for the risks and the errors.
    public func shrinkCluster(to server: ServerID, uid: ServerUID, timeout: Duration? = nil) async throws {
        try await control(server, uid: uid, .shrink, timeout)
    }

    /// Makes one member the only member of its cluster, even if the member is in contact with a leader or a majority.
    ///
    /// - Warning: This operation can lose data. See `shrinkCluster(to:timeout:)` for the risks and the errors.
    public func forceShrinkCluster(to server: ServerID, timeout: Duration? = nil) async throws {
        let (deadline, name) = (deadline(timeout), try ClusterName(server.name))
        let address = try await address(of: server.node, deadline)
        let uid = try await chosenServer(server, at: address, deadline)
        do { try await perform(.forceShrink(name, uid), at: address, of: server.node, deadline) } catch {
            throw error.treatingTimeoutAsUnknown
        }
    }

    /// Removes a member from its cluster, and stops the member when the removal is committed.
    ///
    /// The member's data remains on its node. If the member was already removed, the call only stops the member, so you
    /// can safely repeat the call.
    ///
    /// - Returns: The membership change, or `nil` if the member was already removed.
    /// - Throws: The errors of `removeMember` if the removal fails. The member is not stopped in that case. If the
    ///   member was removed but could not be stopped, the message says so, and the code is usually `outcomeUnknown`,
    ///   even if the task was cancelled.
    @discardableResult
    public func leaveAndStop(_ server: ServerID, timeout: Duration? = nil) async throws -> MemberChanged? {
        try await leave(server, timeout, .stop, toBe: "stopped")
    }

    /// Removes a member from its cluster, and deletes the member's data when the removal is committed.
    ///
    /// If the member was already removed, the call only deletes the data, so you can safely repeat the call.
    ///
    /// - Returns: The membership change, or `nil` if the member was already removed.
    /// - Throws: The errors of `removeMember` if the removal fails. No data is deleted in that case. If the member was
    ///   removed but its data could not be deleted, the message says so, and the code is usually `outcomeUnknown`, even
    ///   if the task was cancelled.
    @discardableResult
    public func leaveAndDelete(_ server: ServerID, timeout: Duration? = nil) async throws -> MemberChanged? {
        try await leave(server, timeout, .delete, toBe: "deleted")
    }

    private func leave(
        _ server: ServerID, _ timeout: Duration?, _ action: ServerControl, toBe word: String
    ) async throws -> MemberChanged? {
        let deadline = deadline(timeout)
        let cluster = self.anyCluster(try ClusterName(server.name))
        let meant = try await cluster.locateForChange(deadline).cluster
        func remove() async throws -> MemberChanged? {
            do { return try await cluster.removeMember(server, timeout: timeLeft(until: deadline)) } catch let error
                as FlotillaError where error.code == .unknownMember
            { return nil }
        }
        var changed = try await remove()
        let found: [ServerSummary]
        do { found = try await servers(named: server, timeout: timeLeft(until: deadline)) } catch {
            guard changed == nil else { throw halfDone(error, server, word) }
            throw FlotillaError(
                .unknownMember, "\(server) is not a member of its cluster, and was not \(word): \(error.reasonOfEnd)")
        }
        let own = found.filter { $0.cluster == meant }
        if changed == nil, own.isEmpty, let other = found.first {
            throw FlotillaError(
                .unknownMember,
                "\(server) is not a member of cluster \(meant), but of \(other.cluster); it was not changed"
            )
        }
        // Another client may have added a member on this node after the leader returned `unknownMember`.
        if changed == nil, own.contains(where: \.isAlive) { changed = try await remove() }
        let ended = own.filter { changed == nil || $0.uid == changed?.member || !$0.isAlive }
        do {
            for uid in ended.map(\.uid) {
                try await control(server, uid: uid, action, timeLeft(until: deadline))
            }
        } catch {
            // The member was never started on the node, or has already been deleted.
            if (error as? FlotillaError)?.code == .unknownServer { return changed }
            throw halfDone(error, server, word)
        }
        return changed
    }

    /// Returns the error for a member that was removed from its cluster, but could not be stopped or deleted.
    func halfDone(_ error: any Error, _ server: ServerID, _ word: String) -> FlotillaError {
        let code = error.saysNotDone ? nil : (error as? FlotillaError)?.code
        return FlotillaError(
            code ?? .outcomeUnknown,
            "\(server) was removed from its cluster, but was not \(word); try again: \(error.reasonOfEnd)")
    }

    /// Returns the ID of the node's member of the cluster that `ClientConfiguration.clusterIDs` selects, or `nil` if
    /// the member can only be selected by name.
    private func chosenServer(
        _ server: ServerID, at address: NodeAddress, _ deadline: NIODeadline
    ) async throws -> ServerUID? {
        let name = try ClusterName(server.name)
        guard let meant = configuration.clusterIDs[name] else { return nil }
        let found = try await inspect(name, at: address, of: server.node, deadline).servers
        guard let first = found.first else { return nil }
        let own = found.filter { $0.cluster == meant }
        guard let chosen = own.first(where: { $0.state != .lost }) ?? own.first else {
            throw FlotillaError(
                .unknownServer, "\(server) is a member of cluster \(first.cluster), and not of \(meant)")
        }
        return chosen.uid
    }

    /// Sends a control request to a member's node, and retries while the rejection is temporary.
    ///
    /// - Parameter uid: The ID that the member must have, or `nil` to select the member by name.
    private func control(
        _ server: ServerID, uid: ServerUID? = nil, _ action: ServerControl, _ timeout: Duration?
    ) async throws {
        let deadline = deadline(timeout)
        let cluster = try ClusterName(server.name)
        let address = try await address(of: server.node, deadline)
        let uid = if let uid { uid as ServerUID? } else { try await chosenServer(server, at: address, deadline) }
        // Retry a rejected shrink until this time, because a node needs a moment to detect that the other members are
        // down.
        let noticed = min(.now() + .seconds(3), deadline - .milliseconds(500))
        while true {
            let time = deadline.millisecondsLeft
            do throws(FlotillaError) {
                let request: ClientRequest =
                    if let uid { .fleet(.controlServer(cluster, uid, action, timeoutMilliseconds: time)) } else {
                        .controlServer(cluster, action, timeoutMilliseconds: time)
                    }
                let response = try await send(request, to: address, of: server.node, deadline)
                guard case .done = response else { throw response.unexpected }
                return
            } catch {
                // Retry after `busy`, which means that the request had no effect. Also retry a rejected shrink until
                // the node has had time to detect that the other members are down.
                let isEarly = action == .shrink && error.code == .refused && .now() < noticed
                guard error.code == .busy || isEarly, deadline > .now() else { throw error.treatingTimeoutAsUnknown }
            }
            try await pause(before: deadline)
        }
    }
}
