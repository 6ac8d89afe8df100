import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Asks the leader for the members, their roles, and how far each has the log.
    public func members(timeout: Duration? = nil) async throws -> MemberList {
        let response = try await askLeader(client.deadline(timeout), isQuick: true) { .members($0) }
        guard case .memberList(let list) = response else { throw response.unexpected }
        return list
    }

    /// Returns the leader.
    ///
    /// - Parameter waiting: whether to wait until a leader is known.
    /// - Returns: `nil` if no leader is known at the moment.
    /// - Throws: as `location(waiting:timeout:)`.
    public func leader(waiting: Bool = false, timeout: Duration? = nil) async throws -> ServerID? {
        let located = try await location(waiting: waiting, timeout: timeout)
        return located.leader.flatMap { located.configuration.member($0)?.id }
    }

    /// Returns the leader as the member on a node knows it. That may be out of date.
    ///
    /// - Returns: `nil` if that member knows none.
    /// - Throws: `FlotillaError` with `unknownMember` if the cluster has no member there, or why it can't be reached.
    public func leader(on node: NodeName, timeout: Duration? = nil) async throws -> ServerID? {
        let deadline = client.deadline(timeout)
        let member = try await member(on: node, timeout: timeout)
        let request = ClientRequest.locate(cluster: name, waits: false, timeoutMilliseconds: 0)
        let response = try await client.send(request, to: member.address, of: node, deadline)
        guard case .located(let located) = response else { throw response.unexpected }
        guard located.local == member.uid else { throw FlotillaError(noMemberOf: name, on: node) }
        return located.leader.flatMap { located.configuration.member($0)?.id }
    }

    /// Transfers leadership to the member on another node, and returns once that member leads.
    ///
    /// - Throws: `FlotillaError` with `unknownMember`, `nonVoter` or `alreadyLeader`; with `notUpToDate` if the member
    ///   did not catch up in time, so the old leader goes on; with `outcomeUnknown` if no answer came.
    public func transferLeadership(to node: NodeName, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let response = try await askLeader(deadline, once: true) { leader in
            .transferLeadership(leader, to: node, timeoutMilliseconds: deadline.millisecondsLeft)
        }
        guard case .done = response else { throw response.unexpected }
    }

    /// Has the member on a node start an election, if it is allowed to. Returns at once; the member may lose the
    /// election.
    public func triggerElection(on node: NodeName, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let member = try await member(on: node, timeout: timeout)
        let response = try await client.send(.triggerElection(member.uid), to: member.address, deadline)
        guard case .done = response else { throw response.unexpected }
    }

    /// Has a member take a snapshot of its state machine, and returns once that is durable. The member can then remove
    /// the log before it.
    ///
    /// - Parameter node: the node of the member; `nil` for the leader.
    /// - Throws: `FlotillaError` with `unsupported` if the state machine has no snapshots.
    public func takeSnapshot(on node: NodeName? = nil, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let response: ClientResponse
        if let node {
            let member = try await member(on: node, timeout: timeout)
            response = try await client.send(
                .takeSnapshot(member.uid, timeoutMilliseconds: deadline.millisecondsLeft), to: member.address, deadline)
        } else {
            response = try await askLeader(deadline) { leader in
                .takeSnapshot(leader, timeoutMilliseconds: deadline.millisecondsLeft)
            }
        }
        guard case .done = response else { throw response.unexpected }
    }

    /// Adds a member on a node, or changes the role of the member there. That pins the cluster.
    ///
    /// A promotable member, the default, becomes a voter once it has caught up with the log. A new voter counts for
    /// majorities at once, log or not, so its node must be connected.
    ///
    /// - Parameter waiting: whether to return only once the change is committed, rather than as soon as the leader has
    ///   it in its log. The leader then also waits up to five seconds, or a third of the timeout, for an earlier change
    ///   to be committed.
    /// - Throws: `FlotillaError`. Nothing was changed: `alreadyMember`; `clusterChangeNotPermitted` while an earlier
    ///   change is not committed; `unreachable` if until the deadline the leader's node does not know the node, or a
    ///   voter's node is not connected. The change may still be committed: `outcomeUnknown`.
    @discardableResult
    public func addMember(
        on node: NodeName, role: MemberRole = .promotable(target: .zero), waiting: Bool = true,
        timeout: Duration? = nil
    ) async throws -> MemberChanged {
        try await change(.add(on: node, role), waiting: waiting, timeout: timeout)
    }

    /// Removes a member, which pins the cluster. A leader that removes itself leads until that is committed. The member's
    /// data stays on the disk of its node.
    ///
    /// - Parameter waiting: whether to return only once the change is committed, rather than as soon as the leader has
    ///   it in its log. The leader then also waits up to five seconds, or a third of the timeout, for an earlier change
    ///   to be committed.
    /// - Throws: `FlotillaError`. Nothing was changed: `unknownMember`; `clusterChangeNotPermitted` while an earlier
    ///   change is not committed. The change may still be committed: `outcomeUnknown`.
    @discardableResult
    public func removeMember(
        _ server: ServerID, waiting: Bool = true, timeout: Duration? = nil
    ) async throws -> MemberChanged {
        try await change(.remove(server), waiting: waiting, timeout: timeout)
    }

    /// Begins to move a member to another node, and returns once the new member is added.
    ///
    /// The leader goes on by itself: it gives the new member its vote once that has applied the log, and then removes the
    /// old one. `members` shows the open move. In a pinned cluster the old member's data stays on its node. A move to the
    /// member's own node does what `cancelMove` does.
    ///
    /// - Throws: `FlotillaError`. Nothing was changed: `unknownMember` once the member's removal is committed;
    ///   `alreadyMember` if the node has a member; `clusterChangeNotPermitted` while another change or move is open; `refused`
    ///   if the node is leaving; `unsupported` while the cluster's format level records no moves. The change may still be
    ///   committed: `outcomeUnknown`.
    @discardableResult
    public func moveMember(
        _ member: ServerUID, to node: NodeName, timeout: Duration? = nil
    ) async throws -> MemberChanged {
        let deadline = client.deadline(timeout)
        // A leader of an earlier release would take the request for a broken frame.
        guard try await members(timeout: timeout).configuration.formatLevel >= .moves else {
            throw FlotillaError(
                .unsupported, "members of \(name) can't be moved before the upgrade of its nodes is finished")
        }
        return try await change(.move(member, to: node), waiting: true, timeout: client.timeLeft(until: deadline))
    }

    /// Cancels the open move of a member, which stays where it is.
    ///
    /// - Throws: `FlotillaError` with `unknownMember` if it is no member any more, or `refused` if it is not being moved.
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

    /// Whether the removal of a server is committed. A member list can't show that: it may be uncommitted, or come from a
    /// deposed leader. So this asks to move the member to its own node, which adds and loses nothing. A leader answers
    /// `unknownMember` only after a majority has confirmed its leadership.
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
    /// - Parameter member: the identity that `addMember` returned.
    /// - Throws: `FlotillaError` with `notUpToDate` if it has not caught up before the deadline (it still may later),
    ///   or with `unknownMember` if it is not a member any more.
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
                // The node of the new member may have just been started, so the leader is asked again. If there were no
                // time left for its answer, nobody would know the outcome, or this reason.
                let pause = pauses.next()
                guard deadline - .now() > pause + .milliseconds(300) else { throw error }
                try await Task.sleep(for: .nanoseconds(pause.nanoseconds))
            default: throw response.unexpected
            }
        }
    }
}
