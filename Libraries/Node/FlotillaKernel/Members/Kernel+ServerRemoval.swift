import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Removes members from this node's tables, and responds to every request that waits for those members.
extension Kernel {
    // MARK: Deletion

    /// Deletes this node's running, stopped or `lost` member of the cluster `name`, without a membership change. If the
    /// member is still in the cluster's configuration, the leader replaces it with an empty member.
    ///
    /// The node may also have `lost` members of earlier clusters with the same name, for example after a restore. In
    /// that case, the call deletes only the `lost` members, and a second call is needed for the current member, which
    /// may hold the only copy of live data. However, a member that was removed from its cluster is
    /// deleted before the `lost` members. A staged member is deleted last.
    package func deleteServer(of name: ClusterName) throws(FlotillaError) {
        let lostServers = servers.lost { $0.clusterName == name }.compactMap(\.creation)
        if let server = servers[runningOrStopped: name] ?? stagedHolders(of: name).first,
            lostServers.isEmpty || server.core.isRemoved
        {
            return try deleteServer(server)
        }
        for creation in lostServers { deleteLostServer(creation) }
    }

    /// Deletes a member in the `lost` state at an operator's request.
    func deleteLostServer(_ creation: ServerCreation) {
        deleteLostServers(of: creation.clusterID)
        releaseIfLast(creation, wasAlone: false)
    }

    /// Deletes a running or stopped member at an operator's request.
    func deleteServer(_ server: HostedServer) throws(FlotillaError) {
        guard starts[server.creation.clusterID] == nil else {
            throw FlotillaError(.busy, "\(server.creation.id) is being started")
        }
        guard !engine.hasUncancellableJob(server) else {
            throw FlotillaError(.busy, "\(server.creation.id) is writing data received from other members")
        }
        releaseExclusions(by: server)
        if !server.core.isRemoved, server.core.hasBeenMember {
            let wasAlone =
                server.fleet.excluded.isEmpty
                && server.core.possibleConfigurations.allSatisfy { $0.members.map(\.uid) == [server.uid] }
            releaseIfLast(server.creation, wasAlone: wasAlone)
        }
        delete(server)
        for member in server.core.configuration.members {
            if let peer = peersByID[member.nodeID], peer.isUp { engine.send(.serversLost([server.uid]), to: peer) }
        }
    }

    /// Deletes a member permanently. The member's UID is never reused.
    ///
    /// - Parameters:
    ///   - end: The log entry that deleted the whole cluster, or `nil` if only this member is deleted.
    ///   - isGivenUp: Whether the creation of the member's cluster was abandoned, so that the cluster never existed.
    func delete(_ server: HostedServer, _ end: PeerMessage.DeletedCluster? = nil, isGivenUp: Bool = false) {
        // Ignore a repeated deletion, because one message can list the same member several times.
        guard !server.isObsolete else { return }
        let name = server.creation.clusterName
        let error = FlotillaError(end == nil ? .unknownCluster : .deleted, "cluster \(name) was deleted")
        recordTreeName(of: server)
        // The data of an unfinished restore is still in the backup.
        if !isGivenUp, !server.isWaitingForRestore { retainData(of: server) }
        if server.fleet.staging != nil { releaseIfLast(server.creation, wasAlone: true) }
        remove(server, because: error)
        addTombstone(
            Tombstone(
                uid: server.uid, clusterID: server.creation.clusterID, index: end?.index ?? .zero,
                term: end?.term ?? (isGivenUp ? .zero : Tombstone.serverOnly)))
        if let end { rememberHistory(of: end) }
        log(.serverDeleted(server.creation.id, server.creation.clusterID))
        engine.releaseLogFiles()
    }

    // MARK: Tables

    // MARK: Waiting requests

    // MARK: Jobs

    /// Removes a member from this node, and rejects all requests that wait for the member. The files stay.
    func remove(_ server: HostedServer, because error: FlotillaError) {
        engine.remove(server)
        engine.respond(.error(error), to: server.fleet.staging?.waiters.drain() ?? [])
        forgetStaging(of: server)
        stops.restarting.remove(server.uid)
        engine.respond(.error(error), to: stops.waiters.remove { $0.awaited == server.uid })
        for ticket in durableStarts.removeValue(forKey: server.uid) ?? [] where engine.links[ticket.link]?.peer == nil {
            engine.respond(.error(error), to: ticket)
        }
        cancelWork(of: server, error)
    }

    /// Cancels the jobs of a member that is being removed or stopped, and responds to all its waiting requests.
    func cancelWork(of server: HostedServer, _ error: FlotillaError) {
        endingServers.removeAll { $0 === server }
        engine.cancelJobs(of: server, error)
        engine.respond(.error(error), to: server.fleet.locateWaiters.drain())
        engine.refuseWaitingRequests(of: server, error)
        let name = server.creation.clusterName
        // The outcome is unknown, because the other members may have the deletion entry and commit it.
        let ending = "the member of \(name) that was to delete the cluster was removed or stopped"
        engine.respond(.error(FlotillaError(.outcomeUnknown, ending)), to: server.fleet.endWaiters.drain())
        for change in server.fleet.waitingChanges { engine.respond(.error(error), to: change.ticket) }
        let lost = "the member of \(name) that accepted the change was removed or stopped"
        engine.respond(.error(FlotillaError(.outcomeUnknown, lost)), to: server.fleet.changeWaiters.drain())
        engine.refuseAcceptedRequests(of: server, error)
    }
}
