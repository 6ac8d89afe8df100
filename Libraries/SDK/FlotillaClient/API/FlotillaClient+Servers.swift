import FlotillaMachines
import FlotillaWire
import NIOCore

/// Control of single servers by an operator. The other members of their clusters are not asked.
///
/// Each call returns once the server's node has carried it out. `outcomeUnknown` means that the node was asked and may
/// do it or not.
extension FlotillaClient {
    /// Starts a server that was stopped. It keeps its data and catches up with the other members.
    ///
    /// - Throws: `FlotillaError` with `alreadyStarted` if it is running, `unknownServer` if its node has no server of
    ///   this cluster, `halted` if its files are damaged, or `unreachable` if its node can't be reached.
    public func startServer(_ server: ServerID, timeout: Duration? = nil) async throws {
        try await control(server, .start, timeout)
    }

    /// Starts one server of a new cluster. Make the same call for each member, with the same cluster and the same
    /// members, and then call `triggerElection` for one of them: the servers don't campaign by themselves.
    ///
    /// `startCluster` does all this. Use this call only to choose the identities of the members.
    ///
    /// - Parameters:
    ///   - members: all members that the cluster starts with.
    ///   - settings: the encoded configuration of the state machine.
    /// - Throws: `FlotillaError` with `alreadyStarted` if a server with this identity is running there, `notNew` if one
    ///   existed before, `clusterExists` if another cluster has the name, `unknownMachine`, `invalidArgument`, or
    ///   `unreachable` if a node is unknown.
    @_documentation(visibility: internal)
    public func startServer(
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

    /// Stops a server until it, or its node, is started again. It keeps its data. Does nothing if the server is stopped
    /// already.
    ///
    /// - Throws: `FlotillaError` with `unknownServer` if its node has no server of this cluster, `deleted` while the
    ///   cluster is being deleted, or `unreachable` if its node can't be reached.
    public func stopServer(_ server: ServerID, timeout: Duration? = nil) async throws {
        try await control(server, .stop, timeout)
    }

    /// Stops a server and starts it again. A stopped server is started.
    ///
    /// - Parameter retryingApply: whether to apply the entries again that have crashed the node twice. Otherwise the
    ///   server stays halted at these.
    /// - Throws: as `stopServer` and `startServer`.
    public func restartServer(_ server: ServerID, retryingApply: Bool = false, timeout: Duration? = nil) async throws {
        try await control(server, retryingApply ? .retryApply : .restart, timeout)
    }

    /// Deletes a server with all its data, running or not, even if its files are damaged. This can't be undone. Does
    /// nothing if there is no such server.
    ///
    /// The cluster is not asked. If it still has the member, it puts an empty server in its place, which catches up
    /// with the others. To get rid of the member, remove it first, or use `leaveAndDelete`.
    ///
    /// - Throws: `FlotillaError` with `unreachable` if its node can't be reached.
    public func deleteServer(_ server: ServerID, timeout: Duration? = nil) async throws {
        try await control(server, .delete, timeout)
    }

    /// Deletes the server with an identity, and no other one that has the name. Otherwise as `deleteServer(_:timeout:)`.
    ///
    /// A node before release 0.3 goes by the name.
    public func deleteServer(_ server: ServerID, uid: ServerUID, timeout: Duration? = nil) async throws {
        try await control(server, uid: uid, .delete, timeout)
    }

    /// Lists the servers that a node has under a name: one that runs or is stopped, and lost ones.
    ///
    /// - Returns: `nil` from a node before release 0.3.
    public func servers(named server: ServerID, timeout: Duration? = nil) async throws -> [ServerSummary]? {
        let deadline = deadline(timeout)
        let address = try await address(of: server.node, deadline)
        return try await inspect(try ClusterName(server.name), at: address, of: server.node, deadline)?.servers
    }

    /// Asks a node for its servers of a name, and whether a cluster is deleted; `nil` from a node of an earlier release.
    func inspect(
        _ name: ClusterName, _ cluster: ClusterID? = nil, at address: NodeAddress, of node: NodeName? = nil,
        _ deadline: NIODeadline
    ) async throws -> ServerPage? {
        guard let response = try await ask(.inspectCluster(name, cluster), at: address, of: node, deadline) else {
            return nil
        }
        guard case .fleet(.servers(let page)) = response else { throw response.unexpected }
        return page
    }

    /// Makes a server the only member of its cluster, for when the majority is lost for good.
    ///
    /// **This is unsafe.** Acknowledged commands that are not in this server's log are lost, and unacknowledged ones
    /// that are in it take effect. None of the other members may ever run again: delete their servers, or their disks.
    ///
    /// - Throws: `FlotillaError` with `unknownServer` or `unknownCluster` if its node does not run such a server,
    ///   `refused` if the server still sees a leader or a majority after some seconds, `halted` if its state machine has failed,
    ///   or `unreachable` if its node can't be reached.
    public func shrinkCluster(to server: ServerID, timeout: Duration? = nil) async throws {
        try await control(server, .shrink, timeout)
    }

    /// As `shrinkCluster(to:timeout:)`, for the server with an identity only.
    public func shrinkCluster(to server: ServerID, uid: ServerUID, timeout: Duration? = nil) async throws {
        try await control(server, uid: uid, .shrink, timeout)
    }

    /// As `shrinkCluster(to:timeout:)`, even if the server sees a leader or a majority.
    public func forceShrinkCluster(to server: ServerID, timeout: Duration? = nil) async throws {
        let (deadline, name) = (deadline(timeout), try ClusterName(server.name))
        let address = try await address(of: server.node, deadline)
        let uid = try await chosenServer(server, at: address, deadline)
        do { try await perform(.forceShrink(name, uid), at: address, of: server.node, deadline) } catch {
            guard error.code == .unsupported else { throw error.treatingTimeoutAsUnknown }
            // Nodes of earlier releases refuse no shrink.
            try await control(server, uid: uid, .shrink, timeLeft(until: deadline))
        }
    }

    /// Removes a member from its cluster, and stops its server once that is committed. The server's data stays on its
    /// disk.
    ///
    /// If it is not a member any more, its server is only stopped, so the call can be repeated.
    ///
    /// - Returns: the change of members; `nil` if the server was not a member any more.
    /// - Throws: If the member could not be removed, what `removeMember` throws; the server was not stopped. If it was
    ///   removed, but its server could not be stopped, what `stopServer` throws, with a message that says so, and
    ///   `outcomeUnknown` if its node can't be reached or the task is cancelled.
    @discardableResult
    public func leaveAndStop(_ server: ServerID, timeout: Duration? = nil) async throws -> MemberChanged? {
        try await leave(server, timeout, .stop, toBe: "stopped")
    }

    /// Removes a member from its cluster, and deletes its server once that is committed.
    ///
    /// If it is not a member any more, its server is only deleted, so the call can be repeated.
    ///
    /// - Returns: the change of members; `nil` if the server was not a member any more.
    /// - Throws: If the member could not be removed, what `removeMember` throws; the server was not deleted. If it was
    ///   removed, but its server could not be deleted, what `deleteServer` throws, with a message that says so, and
    ///   `outcomeUnknown` if its node can't be reached or the task is cancelled.
    @discardableResult
    public func leaveAndDelete(_ server: ServerID, timeout: Duration? = nil) async throws -> MemberChanged? {
        try await leave(server, timeout, .delete, toBe: "deleted")
    }

    private func leave(
        _ server: ServerID, _ timeout: Duration?, _ action: ServerControl, toBe word: String
    ) async throws -> MemberChanged? {
        let deadline = deadline(timeout)
        let cluster = self.cluster(try ClusterName(server.name), of: Counter.self)
        let meant = try await cluster.locateForChange(deadline).cluster
        func remove() async throws -> MemberChanged? {
            do { return try await cluster.removeMember(server, timeout: timeLeft(until: deadline)) } catch let error
                as FlotillaError where error.code == .unknownMember
            { return nil }
        }
        var changed = try await remove()
        let found: [ServerSummary]?
        do { found = try await servers(named: server, timeout: timeLeft(until: deadline)) } catch {
            throw halfDone(error, server, word)
        }
        let own = found?.filter { $0.cluster == meant }
        if changed == nil, own?.isEmpty == true, let other = found?.first {
            throw FlotillaError(
                .unknownMember,
                "\(server) is not a member of cluster \(meant), but of \(other.cluster); it was not changed"
            )
        }
        // Somebody may have added a member there since the leader said that there is none.
        if changed == nil, own?.contains(where: \.isAlive) == true { changed = try await remove() }
        let ended = own?.filter { changed == nil || $0.uid == changed?.member || !$0.isAlive }
        do {
            for uid in ended?.map(\.uid) ?? [nil] {
                try await control(server, uid: uid, action, timeLeft(until: deadline))
            }
        } catch {
            // The node has no such server: either it was never started there, or it is deleted already.
            if (error as? FlotillaError)?.code == .unknownServer { return changed }
            throw halfDone(error, server, word)
        }
        return changed
    }

    /// The error for a member that was removed, but whose server was not stopped or deleted.
    func halfDone(_ error: any Error, _ server: ServerID, _ word: String) -> FlotillaError {
        let code = error.saysNotDone ? nil : (error as? FlotillaError)?.code
        return FlotillaError(
            code ?? .outcomeUnknown,
            "\(server) was removed from its cluster, but was not \(word); try again: \(error.reasonOfEnd)")
    }

    /// The server that a node has of the cluster in `clusterIDs`; `nil` if the name must be enough.
    private func chosenServer(
        _ server: ServerID, at address: NodeAddress, _ deadline: NIODeadline
    ) async throws -> ServerUID? {
        let name = try ClusterName(server.name)
        guard let meant = configuration.clusterIDs[name],
            let found = try await inspect(name, at: address, of: server.node, deadline)?.servers,
            let first = found.first
        else { return nil }
        let own = found.filter { $0.cluster == meant }
        guard let chosen = own.first(where: { $0.state != .lost }) ?? own.first else {
            throw FlotillaError(
                .unknownServer, "\(server) is a member of cluster \(first.cluster), and not of \(meant)")
        }
        return chosen.uid
    }

    /// - Parameter uid: the only server that is meant; `nil` for the one that has the name.
    private func control(
        _ server: ServerID, uid: ServerUID? = nil, _ action: ServerControl, _ timeout: Duration?
    ) async throws {
        let deadline = deadline(timeout)
        let cluster = try ClusterName(server.name)
        let address = try await address(of: server.node, deadline)
        let uid = if let uid { uid as ServerUID? } else { try await chosenServer(server, at: address, deadline) }
        // A node takes a moment to notice that the other members are gone.
        let noticed = min(.now() + .seconds(3), deadline - .milliseconds(500))
        while true {
            let time = deadline.millisecondsLeft
            do throws(FlotillaError) {
                var exact: ClientResponse?
                if let uid {
                    let request = FleetRequest.controlServer(cluster, uid, action, timeoutMilliseconds: time)
                    exact = try await ask(request, at: address, of: server.node, deadline)
                }
                let byName = ClientRequest.controlServer(cluster, action, timeoutMilliseconds: time)
                let response =
                    if let exact { exact } else { try await send(byName, to: address, of: server.node, deadline) }
                guard case .done = response else { throw response.unexpected }
                return
            } catch {
                // `busy` means that nothing was done yet and that it will be possible in a moment.
                let isEarly = action == .shrink && error.code == .refused && .now() < noticed
                guard error.code == .busy || isEarly, deadline > .now() else { throw error.treatingTimeoutAsUnknown }
            }
            try await pause(before: deadline)
        }
    }
}
