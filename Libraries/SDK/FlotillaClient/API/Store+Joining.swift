import FlotillaMachines
import FlotillaWire
import Logging
import NIOCore

extension Store {
    /// Has this node join the store of another node, and returns once it votes there. **The data in this node's own
    /// store is discarded.** Does nothing if the node is already a member.
    ///
    /// Before anything is discarded, these must hold: the other store has a leader, the same state machine and room for
    /// a member; the nodes are connected; this node is a member of the other store; and no node has joined this one's
    /// store. So if two nodes join each other, at most one of them discards its store. If the call fails up to then,
    /// this node's store stays as it was.
    ///
    /// If it fails later, the node is removed from the other store again and starts a new, empty store of its own,
    /// whose state machine has no settings. That may take some seconds beyond the timeout. If the node can't be
    /// removed, it stays a member and may still catch up; the error says so.
    ///
    /// - Parameters:
    ///   - address: any node that has the other store.
    ///   - timeout: the limit for the whole call; `nil` for `ClientConfiguration.timeout`.
    /// - Throws: `FlotillaError`:
    ///   - `unknownCluster` if one of the two stores is not running.
    ///   - `unreachable` if the other node can't be reached.
    ///   - `invalidArgument` if the two can't share a store.
    ///   - `clusterChangeNotPermitted` if another node is joining this one's store, or if the other node is a member of
    ///     this one's store and has lost its data.
    ///   - `notUpToDate` if the new member did not get the log in time.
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
        // Asks the leader, since the other node may not know yet that this one is a member.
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
        // A member of the same name from an earlier time. Its data is on another disk, or lost.
        if let listed { try await other.remove(listed.id, deadline) }
        // The new member has no vote until it has the log, so the other store loses nothing if it never starts.
        let member = try await addThisNode(to: other, deadline)
        // The other node has joined this one's store in the meantime.
        if member == own.local { return }
        // A node replaces a removed server of the same store by itself. To leave that store now would remove the new member.
        if there.cluster != own.cluster { try await discard(own, toJoin: other, deadline) }
        do {
            try await other.cluster.waitForVote(of: member, timeout: client.timeLeft(until: deadline))
        } catch {
            // In a task of its own, so that a cancelled caller does not leave a member behind that does not exist.
            try await Task { try await restore(own, after: error, at: other) }.value
            throw error
        }
        if let listed, listed.nodeID != node.id { await rebuildOtherMembers() }
    }

    /// Has the other clusters replace the members that this node had on its earlier disk. The store is joined in any case.
    private func rebuildOtherMembers() async {
        do { try await client.rebuildNode(node.name) } catch {
            client.configuration.logger.warning(
                "members on the earlier disk of \(node.name) are not replaced: \(error)")
        }
    }

    /// Adds this node to the other store. If that fails, the node is no member there.
    private func addThisNode(to other: Store, _ deadline: NIODeadline) async throws -> ServerUID {
        do { return try await other.add(node.name, deadline) } catch {
            // It may have been added all the same. It would start as soon as this node's own store is reset.
            if (error as? FlotillaError)?.code == .outcomeUnknown {
                try await Task { try await removeNewMember(after: error, from: other) }.value
            }
            throw error
        }
    }

    /// Removes this node from its own store, and deletes the data. The node can start its member of the other one then.
    private func discard(_ own: Located, toJoin other: Store, _ deadline: NIODeadline) async throws {
        var hasLeft = false
        do {
            hasLeft = try await leave(own, deadline)
            try await checkThatNoNodeJoins(own, deadline)
            try await delete(own, deadline)
        } catch {
            // The answer to the deletion may be lost, although the store is deleted.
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

    /// Throws if another node has joined this one's store, which has no other members: that node may have discarded its
    /// own store for it.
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

    /// Whether the node says that it does not have this store any more. It may have a member of the other one by now, which
    /// has the same name.
    private func isGone(_ own: Located) async -> Bool {
        do {
            return try await locate(.now() + .seconds(5)).cluster != own.cluster
        } catch { return (error as? FlotillaError)?.code == .unknownCluster }
    }

    /// Removes the new member from the other store; its server was never started.
    private func removeNewMember(after failure: any Error, from other: Store) async throws {
        // If both nodes have the same store by now, the other one has joined this one's. Its member here must stay. Without an
        // answer of both, that is not assumed.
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

    /// Throws for conditions that would otherwise make joining fail after the own store is discarded.
    private func checkThatMayJoin(
        _ there: Located, at other: Store, instead listed: Member?, _ own: Located
    ) async throws {
        guard there.machine == own.machine else {
            throw FlotillaError(
                .invalidArgument,
                "the store of \(other.node.name) has the state machine \(there.machine), this one \(own.machine)")
        }
        // The other node has lost its disk and started an empty store. The last copies of its old data are here.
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
        var namesake = other.node.name == node.name
        if let listed, listed.nodeID != node.id {
            var configuration = client.configuration
            configuration.timeout = .seconds(1)
            // If a node with the other identity answers there, it is alive, and its member must not be removed.
            let found = try? await Store.connect(to: listed.address, id: id, configuration: configuration)
            namesake = namesake || found?.node.id == listed.nodeID
            await found?.shutdown()
        }
        guard !namesake else {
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

    /// Connects the node with the other members' nodes. Only the leader's must be reachable.
    private func connectToMembers(of there: Located, _ deadline: NIODeadline) async throws {
        for member in there.configuration.members where member.id.node != node.name {
            let isLeader = member.uid == there.leader
            let time = client.timeLeft(until: deadline)
            do {
                try await client.introduce(
                    node.name, to: member.id.node, at: member.address,
                    timeout: isLeader ? time : min(time, .seconds(1)))
            } catch  where !isLeader {
                // That node is down. It learns of this one from the others.
            }
        }
    }

    /// Removes this node's member from the store, and deletes its data once that is committed. The store does not run
    /// on the node then, and can be started as a new one. If the node is the only member, all data of the store is
    /// deleted.
    ///
    /// - Throws: `FlotillaError` with `unknownCluster` if the store does not run on the node; with `noLeader` or
    ///   `timeout`, for example, if the other members could not be asked in time; with `outcomeUnknown` if they may
    ///   have removed the member or not. The data was not deleted in any of these cases. If the member was removed, but
    ///   its data could not be deleted, the message says so: call this again.
    public func reset(timeout: Duration? = nil) async throws {
        let deadline = client.deadline(timeout)
        let own = try await locate(deadline)
        let wasRemoved = try await leave(own, deadline)
        do { try await delete(own, deadline) } catch {
            throw wasRemoved ? client.halfDone(error, server, "deleted") : error
        }
        forgetCluster()
    }

    /// Deletes this node's server of its own store. If the node has lost servers of earlier stores with the same name, it
    /// deletes only these at the first request.
    private func delete(_ own: Located, _ deadline: NIODeadline) async throws {
        // A candidate disk refuses the request if it has no such server. If the store still exists, the second request
        // throws the refusal.
        do { try await client.deleteServer(server, timeout: client.timeLeft(until: deadline)) } catch let error
            as FlotillaError
            where error.code == .refused
        {}
        let left: Located
        do { left = try await locate(deadline) } catch let error as FlotillaError
            where error.code == .unknownCluster || error.code == .deleted
        { return }
        // The node may have a member of another store by now.
        guard left.cluster == own.cluster, left.local == own.local else { return }
        try await client.deleteServer(server, timeout: client.timeLeft(until: deadline))
    }

    /// Removes this node's member, unless it is the only one.
    ///
    /// - Returns: whether it was removed.
    @discardableResult
    private func leave(_ own: Located, _ deadline: NIODeadline) async throws -> Bool {
        guard own.configuration.members.contains(where: { $0.uid != own.local }) else { return false }
        try await remove(server, deadline)
        return true
    }

    /// Nothing that the client knows about the old store is true for the next one of that name.
    private func forgetCluster() {
        client.eventLoop.execute { [core = client.core, id] in core.value.forget(cluster: id) }
    }

    // MARK: Members

    /// Removes a member, with retries. Does nothing if it is not a member.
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
                // An earlier attempt has added it, but its answer was lost.
                let list = try await cluster.members(timeout: $0)
                member = list.configuration.members.first { $0.id.node == node }?.uid
            }
        }
        guard let member else {
            throw FlotillaError(.internalError, "the member on \(node) was added and is not there")
        }
        return member
    }

    /// Repeats a change of members while another one is pending, or the outcome is unknown.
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
