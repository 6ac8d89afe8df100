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
        guard !hasUncancellableJob(server) else {
            throw FlotillaError(.busy, "\(server.creation.id) is writing data received from other members")
        }
        releaseLeftBehind(by: server)
        if !server.core.isRemoved, server.core.hasBeenMember {
            let wasAlone =
                server.leftBehind.isEmpty
                && server.core.possibleConfigurations.allSatisfy { $0.members.map(\.uid) == [server.uid] }
            releaseIfLast(server.creation, wasAlone: wasAlone)
        }
        delete(server)
        for member in server.core.configuration.members {
            if let peer = peersByID[member.nodeID], peer.isUp { send(.serversLost([server.uid]), to: peer) }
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
        if server.staging != nil { releaseIfLast(server.creation, wasAlone: true) }
        remove(server, because: error)
        addTombstone(
            Tombstone(
                uid: server.uid, clusterID: server.creation.clusterID, index: end?.index ?? .zero,
                term: end?.term ?? (isGivenUp ? .zero : Tombstone.serverOnly)))
        if let end { rememberHistory(of: end) }
        output.events.append(.serverDeleted(server.creation.id, server.creation.clusterID))
        logs.releaseLogFiles()
    }

    // MARK: Tables

    /// Removes a running or stopped member from the kernel's tables permanently.
    ///
    /// - Parameter error: The error to return to the requests that wait for the member.
    func remove(_ server: HostedServer, because error: FlotillaError) {
        servers.remove(server)
        removeFromLists(server)
        applyMark.clear(server.uid)
        saveDistrust(nil, of: server.uid)
        respond(.error(error), to: server.staging?.waiters.drain() ?? [])
        forgetStaging(of: server)
        gate.remove(server.uid)
        stops.remove(server.uid)
        respond(.error(error), to: stops.waiters.remove { $0.awaited == server.uid })
        entryMemory.remove(server.table)
        for ticket in durableStarts.removeValue(forKey: server.uid) ?? [] where links[ticket.link]?.peer == nil {
            respond(.error(error), to: ticket)
        }
        cancelJobs(of: server, error)
        refuseWaiters(of: server, error)
    }

    /// Removes a member from the auxiliary lists of the kernel, its peers and its connections.
    func removeFromLists(_ server: HostedServer) {
        stopSharing(server)
        capacity.states.remove(server.slot)
        capacity.halted.remove(server.slot)
        endingServers.removeAll { $0 === server }
        links.forget(server)
    }

    // MARK: Waiting requests

    /// Fails all requests that wait for `server`. Called when the member is stopped or removed from this node.
    func refuseWaiters(of server: HostedServer, _ error: FlotillaError) {
        respond(.error(error), to: server.locateWaiters.drain())
        respond(.error(error), to: server.snapshotWaiters.drain())
        respond(.error(error), to: server.applyWaiters.drain())
        respond(.error(error), to: server.logWaiters.drain())
        logs.close(server, because: error)
        answerUploader(of: server, .error(error))
        reject(entryMemory.drain(&server.delayed) + entryMemory.drain(&server.lowPriority), by: server, error)
        refuseWaitingWork(of: server, error)
        // The outcome of a cluster deletion is unknown, because the other members may have the deletion entry and
        // commit it.
        let ending =
            "the member of \(server.creation.clusterName) that was to delete the cluster was removed or stopped"
        respond(.error(FlotillaError(.outcomeUnknown, ending)), to: server.endWaiters.drain())
        respond(.error(error), to: server.transferWaiters.drain())
        respond(.error(error), to: server.sessions.waiters.drain())
        for change in server.waitingChanges { respond(.error(error), to: change.ticket) }
        let lost = "the member of \(server.creation.clusterName) that accepted the change was removed or stopped"
        respond(.error(FlotillaError(.outcomeUnknown, lost)), to: server.changeWaiters.drain())
        for ticket in server.reads.removeExpired(Instant(nanoseconds: .max)) { refuse(ticket, of: server, error) }
        // The outcome of commands in this member's Raft log is unknown, because the other members may have committed
        // them.
        let unknown = FlotillaError(
            .outcomeUnknown,
            "the member of \(server.creation.clusterName) that accepted the command was removed or stopped")
        reject(server.pending.drain(from: .zero), by: server, unknown)
        rejectLateReplies(of: server, unknown)
        reject(server.displaced.drain().map(\.waiter), by: server, unknown)
    }

    // MARK: Jobs

    /// Returns whether a job on the member's files is running that cannot be cancelled, because the member must process
    /// the job's result.
    func hasUncancellableJob(_ server: HostedServer) -> Bool {
        jobs.values.contains { job in
            guard job.server == server.uid else { return false }
            switch job.work {
            case .log(let work): return work.blocksStopping
            case .restore(_, _, let metadata, _): return metadata != nil
            default: return false
            }
        }
    }

    /// Discards the results of the running read jobs of `server`, and fails the requests that wait for those jobs.
    /// Write jobs continue. Called when the member is stopped or removed from this node.
    func cancelJobs(of server: HostedServer, _ error: FlotillaError) {
        abandonMachineJob(of: server)
        for number in jobs.keys.sorted() {
            guard let job = jobs[number], job.server == server.uid else { continue }
            if server.mayTrap { output.abandonedJobs.append(number) }
            switch job.work {
            case .fetch, .replay, .restore: jobs[number] = nil
            case .lookUp(let reads, _):
                for read in reads { refuse(read, of: server, error.message, error.code) }
                jobs[number] = nil
            case .archiveChunk(_, _, let ticket), .archiveLog(_, let ticket):
                respond(.error(error), to: ticket)
                jobs[number] = nil
            default: break
            }
        }
    }
}
