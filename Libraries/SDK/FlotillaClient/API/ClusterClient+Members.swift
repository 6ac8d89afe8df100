import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Returns the cluster's members with their roles and replication progress, as reported by the leader.
    ///
    /// - Throws: `FlotillaError` if no leader responds in time.
    public func members(timeout: Duration? = nil) async throws -> MemberList {
        let response = try await askLeader(client.deadline(timeout), isQuick: true) { .members($0) }
        guard case .memberList(let list) = response else { throw response.unexpected }
        return list
    }

    /// Returns the name of the cluster's leader.
    ///
    /// - Parameters:
    ///   - waiting: Whether to wait until a leader is known.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Returns: The leader, or `nil` if no leader is currently known.
    /// - Throws: The same errors as `location(waiting:timeout:)`.
    public func leader(waiting: Bool = false, timeout: Duration? = nil) async throws -> ServerID? {
        let located = try await location(waiting: waiting, timeout: timeout)
        return located.leader.flatMap { located.configuration.member($0)?.id }
    }

    /// Returns the leader according to the member on the given node.
    ///
    /// The member's information may be out of date.
    ///
    /// - Returns: The leader, or `nil` if the member knows no leader.
    /// - Throws: `FlotillaError` with the code `unknownMember` if the cluster has no member on `node`, or `unreachable`
    ///   if the node cannot be reached.
    public func leader(on node: NodeName, timeout: Duration? = nil) async throws -> ServerID? {
        let deadline = client.deadline(timeout)
        let member = try await member(on: node, timeout: timeout)
        let request = ClientRequest.locate(cluster: name, waits: false, timeoutMilliseconds: 0)
        let response = try await client.send(request, to: member.address, of: node, deadline)
        guard case .located(let located) = response else { throw response.unexpected }
        guard located.local == member.uid else { throw FlotillaError(noMemberOf: name, on: node) }
        return located.leader.flatMap { located.configuration.member($0)?.id }
    }

    /// Transfers leadership to the member on the given node, and waits until that member is the leader.
    ///
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `unknownMember` if the cluster has no member on `node`.
    ///   - `nonVoter` if the member is not a voter.
    ///   - `alreadyLeader` if the member is already the leader.
    ///   - `notUpToDate` if the member did not catch up in time. The leader is unchanged.
    ///   - `outcomeUnknown` if no response arrived.
    public func transferLeadership(to node: NodeName, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let response = try await askLeader(deadline, once: true) { leader in
            .transferLeadership(leader, to: node, timeoutMilliseconds: deadline.millisecondsLeft)
        }
        guard case .done = response else { throw response.unexpected }
    }

    /// Asks the member on the given node to start an election, if the member is eligible.
    ///
    /// The call does not wait for the result, and the member may lose the election.
    ///
    /// - Throws: `FlotillaError` with the code `unknownMember` if the cluster has no member on `node`.
    public func triggerElection(on node: NodeName, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let member = try await member(on: node, timeout: timeout)
        let response = try await client.send(.triggerElection(member.uid), to: member, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    /// Takes a snapshot of one member's state machine, and waits until the snapshot is durable.
    ///
    /// The member can then compact its Raft log up to the snapshot. If the member has applied nothing since its last
    /// snapshot, the call returns immediately.
    ///
    /// - Parameters:
    ///   - node: The node that hosts the member, or `nil` for the leader.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` with the code `unsupported` if the state machine does not support snapshots or cannot
    ///   encode its current state, `halted` if the state machine has failed, or `unknownMember` if the cluster has no
    ///   member on `node`.
    public func takeSnapshot(on node: NodeName? = nil, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let response: ClientResponse
        if let node {
            let member = try await member(on: node, timeout: timeout)
            response = try await client.send(
                .takeSnapshot(member.uid, timeoutMilliseconds: deadline.millisecondsLeft), to: member, deadline)
        } else {
            response = try await askLeader(deadline) { leader in
                .takeSnapshot(leader, timeoutMilliseconds: deadline.millisecondsLeft)
            }
        }
        guard case .done = response else { throw response.unexpected }
    }

    /// Adds a member on the given node, or changes the role of the node's existing member.
    ///
    /// The cluster becomes *pinned*, which means that the fleet no longer chooses its nodes.
    ///
    /// ```swift
    /// let added = try await cluster.addMember(on: NodeName("d"))
    /// try await cluster.waitForVote(of: added.member, timeout: .seconds(60))
    /// ```
    ///
    /// - Parameters:
    ///   - node: The node that hosts the member.
    ///   - role: The member's role. By default, the member is promoted to a voter when it has caught up with the Raft
    ///     log. A member that is added as a voter counts towards the quorum immediately, so its node must be connected.
    ///   - waiting: Whether to wait until the change is committed. If `true`, the leader also waits for an earlier
    ///     change to commit, for up to five seconds or a third of the timeout. If `false`, the call returns as soon as
    ///     the leader has appended the change to its log.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Returns: The membership change, including the member's ID.
    /// - Throws: `FlotillaError`. After `outcomeUnknown`, the change may still be committed. These codes mean that
    ///   nothing was changed:
    ///   - `alreadyMember` if the member already exists.
    ///   - `clusterChangeNotPermitted` if an earlier change is not committed yet.
    ///   - `unreachable` if, at the deadline, the leader's node still does not know `node`, or a new voter's node is
    ///     not connected.
    @discardableResult
    public func addMember(
        on node: NodeName, role: MemberRole = .promotable(target: .zero), waiting: Bool = true,
        timeout: Duration? = nil
    ) async throws -> MemberChanged {
        try await change(.add(on: node, role), waiting: waiting, timeout: timeout)
    }

    /// Removes a member from the cluster.
    ///
    /// The cluster becomes *pinned*, which means that the fleet no longer chooses its nodes. A leader that removes
    /// itself remains the leader until the removal is committed. The member's data remains on its node.
    ///
    /// - Parameters:
    ///   - server: The name of the member to remove.
    ///   - waiting: Whether to wait until the change is committed. If `true`, the leader also waits for an earlier
    ///     change to commit, for up to five seconds or a third of the timeout. If `false`, the call returns as soon as
    ///     the leader has appended the change to its log.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError`. After `outcomeUnknown`, the change may still be committed. These codes mean that
    ///   nothing was changed:
    ///   - `unknownMember` if the cluster has no such member.
    ///   - `clusterChangeNotPermitted` if an earlier change is not committed yet.
    @discardableResult
    public func removeMember(
        _ server: ServerID, waiting: Bool = true, timeout: Duration? = nil
    ) async throws -> MemberChanged {
        try await change(.remove(server), waiting: waiting, timeout: timeout)
    }

    /// Starts moving a member to another node, and returns when the replacement member has been added.
    ///
    /// The leader completes the move automatically. It promotes the new member to a voter when that member has applied
    /// the Raft log, and then removes the old member. `members(timeout:)` shows the move while it is in progress. In a
    /// pinned cluster, the old member's data remains on its node.
    ///
    /// Moving a member to its current node cancels a move in progress, like `cancelMove(of:timeout:)`.
    ///
    /// - Throws: `FlotillaError`. After `outcomeUnknown`, the change may still be committed. These codes mean that
    ///   nothing was changed:
    ///   - `unknownMember` if the member's removal is already committed.
    ///   - `alreadyMember` if `node` already hosts a member.
    ///   - `clusterChangeNotPermitted` if another change or move is in progress.
    ///   - `refused` if `node` is leaving the fleet.
    ///   - `unsupported` if the cluster's format level does not support moves. Finish the upgrade of the nodes first.
    @discardableResult
    public func moveMember(
        _ member: ServerUID, to node: NodeName, timeout: Duration? = nil
    ) async throws -> MemberChanged {
        try await change(.move(member, to: node), waiting: true, timeout: timeout)
    }

    /// Cancels the move of a member, so that the member stays on its current node.
    ///
    /// - Throws: `FlotillaError` with the code `unknownMember` if the member has already been removed, or `refused` if
    ///   the member is not being moved.
    public func cancelMove(of member: ServerUID, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        guard let old = try await members(timeout: timeout).configuration.member(member) else {
            throw FlotillaError(.unknownMember, "\(member) is not a member of \(name)")
        }
        do { try await moveMember(member, to: old.id.node, timeout: client.timeLeft(until: deadline)) } catch let error
            as FlotillaError where error.code == .alreadyMember
        {
            throw FlotillaError(.refused, "\(old.id) is not being moved")
        }
    }

    /// Returns whether the removal of a member is committed.
    ///
    /// A member list cannot prove this, because the list may be uncommitted or come from a deposed leader. This method
    /// instead requests a move of the member to its own node, which adds no member and loses no data. A leader responds
    /// with `unknownMember` only after a majority has confirmed its leadership.
    package func confirmRemoval(
        of member: ServerUID, from node: NodeName, timeout: Duration? = nil
    ) async throws -> Bool {
        do { try await moveMember(member, to: node, timeout: timeout) } catch let error as FlotillaError
            where error.code == .unknownMember
        {
            return true
        }
        return false
    }

    /// Waits until a promotable member has become a voter.
    ///
    /// - Parameters:
    ///   - member: The member ID from the result of `addMember`.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` with the code `notUpToDate` or `timeout` if the member has not caught up in time,
    ///   although it may still catch up later. The code is `unknownMember` if the member has been removed.
    public func waitForVote(of member: ServerUID, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        while true {
            let response = try await askLeader(deadline, isQuick: true) { .members($0) }
            guard case .memberList(let list) = response else { throw response.unexpected }
            guard let found = list.configuration.member(member) else {
                throw FlotillaError(.unknownMember, "\(member) is not a member of \(name)")
            }
            if found.isVoter { return }
            guard deadline > .now() else {
                throw FlotillaError(.notUpToDate, "\(found.id) is a member of \(name), but has not caught up yet")
            }
            try await client.pause(before: deadline)
        }
    }

    private func change(_ change: MemberChange, waiting: Bool, timeout: Duration?) async throws -> MemberChanged {
        let deadline = client.deadline(timeout)
        do { _ = try await locateForChange(deadline) } catch { throw error.orCancellation }
        var pauses = BackOff(minimum: client.configuration.minimumBackOff.timeAmount, maximum: .milliseconds(500))
        while true {
            let response = try await askLeader(deadline, once: true) { leader in
                .changeMembers(leader, change, waits: waiting, timeoutMilliseconds: deadline.millisecondsLeft)
            }
            switch response {
            case .memberChanged(let changed): return changed
            case .error(let error):
                // The new member's node may have just started, so retry. Stop while there is still time for a response:
                // a retry that timed out would replace this specific error with an unknown outcome.
                let pause = pauses.next()
                guard deadline - .now() > pause + .milliseconds(300) else { throw error }
                try await Task.sleep(for: .nanoseconds(pause.nanoseconds))
            default: throw response.unexpected
            }
        }
    }
}
