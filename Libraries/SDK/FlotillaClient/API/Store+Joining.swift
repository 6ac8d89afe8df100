import FlotillaMachines
import FlotillaWire
import Logging
import NIOCore

extension Store {
    /// Joins this node to another node's store, and waits until this node's member is a voter.
    ///
    /// The call does nothing if this node is already a voter in that store.
    ///
    /// - Warning: Joining discards the data in this node's current store.
    ///
    /// The data is discarded only after all the following conditions hold. An earlier failure leaves the data intact.
    ///
    /// - The other store has a leader, runs the same state machine, and is below the limit of 15 members.
    /// - The nodes are connected, and this node has been added to the other store.
    /// - No other node has joined this node's store in the meantime. If two nodes join each other concurrently, at most
    ///   one of them discards its store.
    ///
    /// After a later failure, the node is removed from the other store, and starts a new, empty store whose state
    /// machine has no settings. This cleanup can take several seconds beyond the timeout. If the removal fails, the
    /// error says so, and the node remains a member and may still catch up.
    ///
    /// - Parameters:
    ///   - address: The address of any node that runs the other store.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `unknownCluster` if either store is not running.
    ///   - `unreachable` if the other node cannot be reached.
    ///   - `invalidArgument` if the state machines differ, the other store has 15 members, or another node of that
    ///     store has this node's name.
    ///   - `clusterChangeNotPermitted` if another node is joining this node's store, or if the other node is a member
    ///     of this node's store and has lost its data.
    ///   - `notUpToDate` if the new member did not catch up in time.
    public func join(_ address: NodeAddress, timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let own = try await locate(deadline)
        var configuration = client.configuration
        configuration.timeout = max(client.timeLeft(until: deadline), .milliseconds(1))
        let other: Store
        do throws(FlotillaError) {
            other = try await Store.connect(to: address, id: id, configuration: configuration)
        } catch {
            throw FlotillaError(error.code, "\(server) can't join: \(error.message)")
        }
        do {
            try await join(other, leaving: own, deadline)
            await other.shutdown()
        } catch {
            await other.shutdown()
            throw error
        }
    }

    private func join(_ other: Store, leaving own: Located, _ deadline: NIODeadline) async throws {
        guard other.node.id != node.id else { return }
        try await other.waitForLeader(timeout: client.timeLeft(until: deadline))
        let there = try await other.cluster.location(timeout: client.timeLeft(until: deadline))
        // Ask the leader, because the other node may not know yet that this node is a member.
        if there.cluster == own.cluster,
            let member = try await other.cluster.members(timeout: client.timeLeft(until: deadline)).configuration
                .member(own.local)
        {
            guard !member.isVoter else { return }
            return try await other.cluster.waitForVote(of: member.uid, timeout: client.timeLeft(until: deadline))
        }
        let listed = there.configuration.members.first { $0.id.node == node.name }
        try await checkThatMayJoin(there, at: other, instead: listed, own)
        try await connectToMembers(of: there, deadline)
        // If the other store already lists a member with this node's name, remove that member first. Its data is in
        // another data directory, or is lost.
        if let listed { try await other.remove(listed.id, deadline) }
        // The new member cannot vote until it has caught up, so the other store keeps its quorum if the member never
        // starts.
        let member = try await addThisNode(to: other, deadline)
        // If the other store returned this node's existing member, the other node has joined this node's store in the
        // meantime, and nothing remains to do.
        if member == own.local { return }
        // Discard this node's store only if it is a different cluster. A node that rejoins the same store replaces its
        // removed member automatically, and discarding the store would remove the new member.
        if there.cluster != own.cluster { try await discard(own, toJoin: other, deadline) }
        do {
            try await other.cluster.waitForVote(of: member, timeout: client.timeLeft(until: deadline))
        } catch {
            // Use an unstructured task, so that cancellation cannot leave a nonexistent member in the other store.
            try await Task { try await restore(own, after: error, at: other) }.value
            throw error
        }
        if let listed, listed.nodeID != node.id { await rebuildOtherMembers() }
    }

    /// Asks the other clusters to replace the members from this node's previous data directory. A failure is only
    /// logged, because the join has already succeeded.
    private func rebuildOtherMembers() async {
        do { try await client.rebuildNode(node.name) } catch {
            client.configuration.logger.warning(
                "members on the earlier disk of \(node.name) are not replaced: \(error)")
        }
    }

    /// Adds this node to the other store. If the outcome is unknown, removes the node again before throwing.
    private func addThisNode(to other: Store, _ deadline: NIODeadline) async throws -> ServerUID {
        do { return try await other.add(node.name, deadline) } catch {
            // Undo the addition if its outcome is unknown. The other store may have added the member, which would start
            // unexpectedly as soon as this node's own store is reset.
            if (error as? FlotillaError)?.code == .outcomeUnknown {
                try await Task { try await removeNewMember(after: error, from: other) }.value
            }
            throw error
        }
    }

    /// Removes this node from its own store and deletes the data, so that the node can start its member of the other
    /// store.
    private func discard(_ own: Located, toJoin other: Store, _ deadline: NIODeadline) async throws {
        var hasLeft = false
        do {
            hasLeft = try await leave(own, deadline)
            try await checkThatNoNodeJoins(own, deadline)
            try await delete(own, deadline)
        } catch {
            // Check whether the store still exists, because it may have been deleted even though the response was lost.
            try await Task { [hasLeft] in
                let isDeleted = await isGone(own)
                if hasLeft || isDeleted {
                    try await restore(own, after: error, at: other)
                } else {
                    try await removeNewMember(after: error, from: other)
                }
            }.value
            throw error
        }
        forgetCluster()
    }

    /// Throws if this node was its store's only member and another node has joined since. That node may already have
    /// discarded its own store.
    private func checkThatNoNodeJoins(_ own: Located, _ deadline: NIODeadline) async throws {
        guard own.configuration.members.allSatisfy({ $0.uid == own.local }) else { return }
        let others = try await locate(deadline).configuration.members.filter { $0.uid != own.local }
        guard !others.isEmpty else { return }
        let names = others.map(\.id.node.description).joined(separator: ", ")
        throw FlotillaError(
            .clusterChangeNotPermitted,
            "\(names) joins the store of \(node.name) at the same time, so \(node.name) can't leave it; nothing was discarded"
        )
    }

    /// Returns whether the node confirms that it no longer hosts the store `own`. Compares cluster IDs, because the
    /// node may already host a member of the other store, which has the same name.
    private func isGone(_ own: Located) async -> Bool {
        do {
            return try await locate(.now() + .seconds(5)).cluster != own.cluster
        } catch { return (error as? FlotillaError)?.code == .unknownCluster }
    }

    /// Removes this node's new member, which has never started, from the other store.
    private func removeNewMember(after failure: any Error, from other: Store) async throws {
        // If both nodes now run the same store, the other node has joined this node's store, and this node's member
        // must stay. If either node does not respond, assume that the stores differ.
        let (here, there) = (try? await locate(.now() + .seconds(1)), try? await other.locate(.now() + .seconds(1)))
        if let here, here.cluster == there?.cluster { return }
        do {
            try await other.remove(server, .now() + .seconds(5))
        } catch {
            throw FlotillaError(
                .outcomeUnknown,
                "\(server) has not joined (\(failure)), but may still be a member there: it could not be removed (\(error))"
            )
        }
    }

    /// Checks in advance for conditions that would make the join fail after this node's store has been discarded.
    private func checkThatMayJoin(
        _ there: Located, at other: Store, instead listed: Member?, _ own: Located
    ) async throws {
        guard there.machine == own.machine else {
            throw FlotillaError(
                .invalidArgument,
                "the store of \(other.node.name) has the state machine \(there.machine), this one \(own.machine)")
        }
        // If the other node is a member of this store but runs a different store, it has lost its data directory and
        // started an empty store. Joining that store could discard the last copy of the data.
        let isMemberHere = own.configuration.members.contains { $0.id.node == other.node.name }
        guard there.cluster == own.cluster || !isMemberHere else {
            throw FlotillaError(
                .clusterChangeNotPermitted,
                """
                \(other.node.name) is a member of the store of \(node.name), and runs another store, as after the loss \
                of its data directory. Have \(other.node.name) join \(node.name): it gets everything back; nothing was \
                discarded
                """)
        }
        guard there.configuration.members.count - (listed == nil ? 0 : 1) < Limits.members else {
            throw FlotillaError(.invalidArgument, "the store has \(Limits.members) members, which is the limit")
        }
        var duplicate = other.node.name == node.name
        if let listed, listed.nodeID != node.id {
            var configuration = client.configuration
            configuration.timeout = .seconds(1)
            // The other store lists a member with this node's name but another node ID. If the node with that ID still
            // responds, reject the join instead of removing its member.
            let found = try? await Store.connect(to: listed.address, id: id, configuration: configuration)
            duplicate = duplicate || found?.node.id == listed.nodeID
            await found?.shutdown()
        }
        guard !duplicate else {
            throw FlotillaError(.invalidArgument, "another node of the store is named \(node.name) too")
        }
    }

    /// Removes a member that could not join, and starts an empty store in its place.
    private func restore(_ own: Located, after failure: any Error, at other: Store) async throws {
        do {
            try await other.remove(server, .now() + .seconds(5))
        } catch {
            throw FlotillaError(
                .outcomeUnknown,
                "\(server) has not joined (\(failure)), but may still be a member: it could not be removed (\(error))")
        }
        do {
            try await delete(own, client.deadline(nil))
            forgetCluster()
            try await start(machine: own.machine)
        } catch {
            throw FlotillaError(
                .unreachable,
                "\(server) has not joined (\(failure)), and no store could be created in its place: \(error)")
        }
    }

    /// Connects this node to the nodes of the other store's members. Only the leader's node must be reachable.
    private func connectToMembers(of there: Located, _ deadline: NIODeadline) async throws {
        for member in there.configuration.members where member.id.node != node.name {
            let isLeader = member.uid == there.leader
            let time = client.timeLeft(until: deadline)
            do {
                try await client.introduce(
                    node.name, to: member.id.node, at: member.address,
                    timeout: isLeader ? time : min(time, .seconds(1)))
            } catch  where !isLeader {
                // Ignore the error. The member's node is down, and will learn of this node from the other nodes.
            }
        }
    }

    /// Removes this node from the store, and deletes the node's copy of the data when the removal is committed.
    ///
    /// Afterwards the node runs no store, and `start` creates a new store. If the member was removed but its data could
    /// not be deleted, the error message says so. Repeat the call in that case.
    ///
    /// - Warning: If this node is the only member, the call deletes all data of the store.
    ///
    /// - Throws: `FlotillaError`. No data was deleted in these cases:
    ///   - `unknownCluster` if the store is not running on the node.
    ///   - `noLeader` or `timeout` if the other members did not respond in time.
    ///   - `outcomeUnknown` if the member may or may not have been removed.
    public func reset(timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let own = try await locate(deadline)
        let wasRemoved = try await leave(own, deadline)
        do { try await delete(own, deadline) } catch {
            throw wasRemoved ? client.halfDone(error, server, "deleted") : error
        }
        forgetCluster()
    }

    /// Deletes this node's member of its own store. This can take two requests: if the node has members of earlier
    /// stores with the same name in the `lost` state, the first request deletes only those members.
    private func delete(_ own: Located, _ deadline: NIODeadline) async throws {
        // Ignore `refused`, which a node returns if it has no such member and the fleet has not accepted its data
        // directory yet. If the store still exists, the second delete request below throws the same error.
        do { try await client.deleteServer(server, timeout: client.timeLeft(until: deadline)) } catch let error
            as FlotillaError
            where error.code == .refused
        {}
        let left: Located
        do { left = try await locate(deadline) } catch let error as FlotillaError
            where error.code == .unknownCluster || error.code == .deleted
        { return }
        // Delete only the same member again, because the node may have started a member of another store by now.
        guard left.cluster == own.cluster, left.local == own.local else { return }
        try await client.deleteServer(server, timeout: client.timeLeft(until: deadline))
    }

    /// Removes this node's member from its store, unless it is the store's only member.
    ///
    /// - Returns: Whether the member was removed.
    @discardableResult
    private func leave(_ own: Located, _ deadline: NIODeadline) async throws -> Bool {
        guard own.configuration.members.contains(where: { $0.uid != own.local }) else { return false }
        try await remove(server, deadline)
        return true
    }

    /// Clears the client's cached state for the old store, which is invalid for the next store with the same name.
    private func forgetCluster() {
        client.eventLoop.execute { [core = client.core, id] in core.value.forget(cluster: id) }
    }

    // MARK: Members

    /// Removes a member, with retries. Does nothing if the store has no such member.
    private func remove(_ member: ServerID, _ deadline: NIODeadline) async throws {
        try await retryChange(until: deadline) {
            do { try await cluster.removeMember(member, timeout: $0) } catch let error as FlotillaError
                where error.code == .unknownMember
            {}
        }
    }

    /// Adds a promotable member, with retries.
    private func add(_ node: NodeName, _ deadline: NIODeadline) async throws -> ServerUID {
        var member: ServerUID?
        try await retryChange(until: deadline) {
            do { member = try await cluster.addMember(on: node, timeout: $0).member } catch let error as FlotillaError
                where error.code == .alreadyMember
            {
                // An earlier attempt added the member, but the response was lost.
                let list = try await cluster.members(timeout: $0)
                member = list.configuration.members.first { $0.id.node == node }?.uid
            }
        }
        guard let member else {
            throw FlotillaError(.internalError, "the member on \(node) was added and is not there")
        }
        return member
    }

    /// Retries a membership change while another change is pending, the failure is temporary or the outcome is unknown.
    private func retryChange(until deadline: NIODeadline, _ change: (Duration) async throws -> Void) async throws {
        var mayHaveHappened = false
        do {
            while true {
                do { return try await change(client.timeLeft(until: deadline)) } catch let error as FlotillaError {
                    if error.code == .outcomeUnknown { mayHaveHappened = true }
                    let isWorthIt = error.code == .clusterChangeNotPermitted || error.isWorthRetrying
                    guard isWorthIt, deadline > .now() else { throw error }
                }
                try await client.pause(before: deadline)
            }
        } catch {
            guard mayHaveHappened else { throw error }
            throw FlotillaError(.outcomeUnknown, "the members may or may not have changed: \(error.reasonOfEnd)")
        }
    }
}
