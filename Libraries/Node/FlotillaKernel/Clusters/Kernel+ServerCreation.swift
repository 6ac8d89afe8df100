import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Creates new members on this node.
extension Kernel {
    /// Creates this node's member of a new cluster, or a member that joins an existing cluster. The member stays in
    /// `durableStarts` until its creation record is durable, and must not be confirmed to other nodes or clients before
    /// then.
    ///
    /// - Parameter staging: The state of a staged member, which may have the name of another cluster.
    /// - Returns: the new member, or the existing member if the request is a retry.
    /// - Throws: `FlotillaError` if the node may not host the member, has another cluster with the same name, or lacks
    ///   the state machine.
    func createServer(_ request: PeerMessage.StartServer, staging: Staging? = nil) throws(FlotillaError) -> HostedServer
    {
        let member = try memberHere(of: request)
        guard !request.name.isCatalogue || request.cluster == rosterBook.summary.latest.catalogue else {
            throw FlotillaError(.busy, "node \(identity.name) knows of another census")
        }
        if let end = deletions.end(of: request.cluster) {
            guard History.outlives(request.joining, end) else {
                throw FlotillaError(.deleted, "cluster \(request.name) was deleted as a whole")
            }
            deletions.markAlive(request.cluster)
        }
        let duplicate = servers[runningOrStopped: request.name] ?? stagedHolders(of: request.name).first
        if let duplicate, staging == nil, duplicate.creation.clusterID != request.cluster {
            throw nameIsTaken(by: duplicate)
        }
        let existing = servers[runningOrStopped: request.cluster]
        if let existing, !isOfLosingStart(existing, for: request) {
            guard existing.creation.initial.namesTheSame(as: request.initial) else {
                throw ClusterStart.refusalForOtherAttempt(at: request.cluster)
            }
            if existing.isStopped {
                throw FlotillaError(.unknownServer, "\(existing.creation.id) was stopped, and not started again")
            }
            if existing.uid == member.uid { return existing }
            guard mayBeReplaced(existing, for: request.joining) else {
                // Use the retryable code `busy` if the existing member is corrupted and awaits replacement, because it
                // will soon learn of its removal.
                throw FlotillaError(
                    engine.awaitsReplacement(existing) ? .busy : .clusterExists,
                    "node \(identity.name) hosts another member of \(request.name)")
            }
        } else if request.joining == nil, deletions.isGone(request.cluster) {
            throw FlotillaError(.deleted, "cluster \(request.cluster) was deleted on node \(identity.name)")
        }
        if request.createdAt <= deletions.droppedAt, existing == nil,
            (request.joining?.term ?? .zero) == .zero
        {
            throw FlotillaError(
                .refused,
                """
                cluster \(request.name) may have been deleted: node \(identity.name) has dropped records of deletions \
                that had not reached all nodes. If the cluster still exists, remove the member and add it again; if \
                not, delete what is left of it (flotilla server delete)
                """)
        }
        if wasHosted(member.uid) {
            // Don't use the code `deleted`, which means that the whole start was abandoned and would make the other
            // nodes delete their members too.
            throw FlotillaError(
                .unknownServer, "member \(member.uid) was deleted on node \(identity.name), or is lost there")
        }
        try check(member, of: request)
        let size = try admit(request)
        let server = try make(member, of: request, insteadOf: existing, staging: staging)
        reservations.add(size, for: server.uid, at: now)
        return server
    }

    /// Returns whether `server` belongs to a competing attempt to start the same cluster, and was told by the winning
    /// attempt's leader that it is not a member. Attempts differ if their coordinators know different nodes. The member
    /// is still in term zero, so it can safely be replaced.
    private func isOfLosingStart(_ server: HostedServer, for request: PeerMessage.StartServer) -> Bool {
        server.core.isRemoved && server.core.term == .zero && !server.isStopped
            && !server.creation.initial.namesTheSame(as: request.initial)
    }

    /// Returns the error for a new cluster whose name is used by the cluster of the local member `server`. The error is
    /// the retryable `busy` if that cluster is being deleted, because other nodes may already have finished the
    /// deletion.
    func nameIsTaken(by server: HostedServer) -> FlotillaError {
        let name = server.creation.clusterName
        if server.isHidden { return FlotillaError(.busy, "node \(identity.name) is restoring a cluster named \(name)") }
        guard server.core.endIndex == nil else {
            return FlotillaError(.busy, "node \(identity.name) is still deleting another cluster named \(name)")
        }
        let advice =
            server.core.leader == nil && server.isEstablished
            ? "; if it was deleted while this node was offline, delete what is left of it (flotilla server delete)" : ""
        return FlotillaError(.clusterExists, "node \(identity.name) already has a cluster named \(name)\(advice)")
    }

    private func memberHere(of request: PeerMessage.StartServer) throws(FlotillaError) -> Member {
        let candidates = request.joining.map { [$0.member] } ?? request.initial.members
        guard let member = candidates.first(where: { $0.nodeID == identity.id }) else {
            throw FlotillaError(
                .unknownMember, "cluster \(request.name) has no member with the ID of node \(identity.name)")
        }
        return member
    }

    private func check(_ member: Member, of request: PeerMessage.StartServer) throws(FlotillaError) {
        let isNamedRight = member.id == ServerID(cluster: request.name, node: identity.name)
        let isOnlyOne =
            request.joining == nil
            ? request.initial.members.filter { $0.nodeID == identity.id }.count == 1
            : request.initial.member(member.uid) == nil
        guard member.uid != .none, servers[runningOrStopped: member.uid] == nil, isNamedRight, isOnlyOne else {
            throw FlotillaError(
                .invalidArgument, "the cluster configuration has an invalid member for node \(identity.name)")
        }
    }

    /// Returns whether `server` may be deleted to make way for a new member of the same cluster on this node. A leader
    /// adds such a member only after committing the old member's removal, so the leader's request proves the removal
    /// unless `server` has seen a later term.
    private func mayBeReplaced(_ server: HostedServer, for joining: PeerMessage.StartServer.Joining?) -> Bool {
        guard let joining else { return false }
        if server.core.isRemoved { return true }
        // Term zero means that the sender is not a leader. Its configuration may be outdated, so the request does not
        // prove the removal.
        guard joining.term > .zero else { return false }
        return server.core.committedConfiguration.member(server.uid) == nil && joining.term >= server.core.term
    }

    private func make(
        _ member: Member, of request: PeerMessage.StartServer, insteadOf old: HostedServer?, staging: Staging?
    ) throws(FlotillaError) -> HostedServer {
        let creation = ServerCreation(
            uid: member.uid, clusterID: request.cluster, clusterName: request.name, id: member.id,
            machine: request.machine, machineConfiguration: request.machineConfiguration, initial: request.initial,
            createdAt: engine.wallClock)
        // Existing clusters and their backups keep working. A restore begins with a non-voter.
        let isNewCluster = request.joining == nil && !request.initial.voters.isEmpty
        let machine = try engine.makeFirstMachine(for: creation, isNewCluster: isNewCluster)
        if let old {
            engine.noteReplacement(of: old)
            let needsItsDiskSpace = engine.lacksDiskSpace(old)
            delete(old)
            if needsItsDiskSpace { _ = discarded.removeOrder(for: old.uid) }
        }
        updateOwnRow { $0.isUsed = true }
        deleteLostServers(of: request.cluster)
        let server = engine.create(creation, machine: machine) { resumeStaging(of: $0, staging) }
        durableStarts[server.uid] = []
        return server
    }

    /// Returns the message that asks another node to start a member of the same cluster as `creation`.
    ///
    /// - Parameter joining: the member to start, if it is not part of the initial configuration.
    func startRequest(
        for creation: ServerCreation, joining: PeerMessage.StartServer.Joining? = nil
    ) -> PeerMessage.StartServer {
        PeerMessage.StartServer(
            cluster: creation.clusterID, name: creation.clusterName, machine: creation.machine,
            machineConfiguration: creation.machineConfiguration, initial: creation.initial, joining: joining,
            createdAt: creation.createdAt)
    }
}

extension ClusterConfiguration {
    /// Returns whether both configurations have the same members, in the same order and roles. Addresses are ignored,
    /// because a node's address can change.
    fileprivate func namesTheSame(as other: ClusterConfiguration) -> Bool {
        members.count == other.members.count
            && zip(members, other.members).allSatisfy { left, right in
                left.id == right.id && left.uid == right.uid && left.nodeID == right.nodeID && left.role == right.role
            }
    }
}
