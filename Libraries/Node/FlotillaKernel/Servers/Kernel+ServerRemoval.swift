import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// How servers leave this node: out of all tables, with an answer for every request that waits for them.
extension Kernel {
    // MARK: Deletion

    /// Deletes the server that this node has of a cluster, running, stopped or quarantined, without asking its cluster.
    /// Where the cluster counts it as a member, the leader puts an empty server in its place.
    ///
    /// The node may also have lost servers of earlier clusters with this name, for example after a restore. These are
    /// deleted first, and the other one only by another call: it may have the only copy of what is in use. What a failed
    /// restore has left, or a server that was removed from its cluster, is deleted before them.
    package func deleteServer(of name: ClusterName) throws(FlotillaError) {
        let lostServers = lost.values.compactMap(\.creation).filter { $0.clusterName == name }
        if let server = servers[name] ?? stopped[name],
            lostServers.isEmpty || isWaitingForRestore(server) || server.core.isRemoved
        {
            return try deleteServer(server)
        }
        for creation in lostServers.sorted(by: { $0.uid < $1.uid }) { deleteLostServer(creation) }
    }

    /// Deletes a lost server at an operator's request.
    func deleteLostServer(_ creation: ServerCreation) {
        deleteLostServers(of: creation.clusterID)
        releaseIfLast(creation, wasAlone: false)
    }

    /// Deletes a running or stopped server at an operator's request.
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

    /// Deletes a server for good. Its identity is never used again.
    ///
    /// - Parameters:
    ///   - end: the entry that has ended the whole cluster; `nil` if only this server is deleted.
    ///   - isGivenUp: whether the start of its cluster was given up, so that there is no cluster.
    func delete(_ server: HostedServer, _ end: PeerMessage.DeletedCluster? = nil, isGivenUp: Bool = false) {
        // A message can name a server several times.
        guard !server.isDeleted else { return }
        let name = server.creation.clusterName
        let error = FlotillaError(end == nil ? .unknownCluster : .deleted, "cluster \(name) was deleted")
        if !isGivenUp { retainData(of: server) }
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

    /// Takes a running or stopped server out of the kernel's tables for good.
    ///
    /// - Parameter error: the answer to all requests that wait for it.
    func remove(_ server: HostedServer, because error: FlotillaError) {
        server.isDeleted = true
        servers.replace(server, with: nil)
        removeFromLists(server)
        applyMark.clear(server.uid)
        stopped.remove(server.uid)
        respond(.error(error), to: stopped.waiters.remove { $0.awaited == server.uid })
        entryMemory.remove(server.table)
        for ticket in durableStarts.removeValue(forKey: server.uid) ?? [] where links[ticket.link]?.peer == nil {
            respond(.error(error), to: ticket)
        }
        cancelJobs(of: server, error)
        refuseWaiters(of: server, error)
    }

    /// Takes a server out of the lists of the kernel and of its peers.
    func removeFromLists(_ server: HostedServer) {
        stopSharing(server)
        capacity.states.remove(server.slot)
        capacity.halted.remove(server.slot)
        serversWithLostMembers.removeAll { $0 === server }
        endingServers.removeAll { $0 === server }
        links.forget(server)
    }

    // MARK: Waiting requests

    /// Answers all requests that wait for a server which leaves the tables.
    func refuseWaiters(of server: HostedServer, _ error: FlotillaError) {
        respond(.error(error), to: server.locateWaiters.drain())
        respond(.error(error), to: server.snapshotWaiters.drain())
        respond(.error(error), to: server.applyWaiters.drain())
        respond(.error(error), to: server.logWaiters.drain())
        logs.close(server, because: error)
        answerUploader(of: server, .error(error))
        reject(entryMemory.drain(&server.delayed) + entryMemory.drain(&server.lowPriority), by: server, error)
        refuseWaitingWork(of: server, error)
        // The other members may have the entry that ends the cluster, and commit it.
        let ending =
            "the member of \(server.creation.clusterName) that was to delete the cluster was removed or stopped"
        respond(.error(FlotillaError(.outcomeUnknown, ending)), to: server.endWaiters.drain())
        respond(.error(error), to: server.transferWaiters.drain())
        respond(.error(error), to: server.sessions.waiters.drain())
        for change in server.waitingChanges { respond(.error(error), to: change.ticket) }
        let lost = "the member of \(server.creation.clusterName) that accepted the change was removed or stopped"
        respond(.error(FlotillaError(.outcomeUnknown, lost)), to: server.changeWaiters.drain())
        for ticket in server.reads.removeExpired(Instant(nanoseconds: .max)) { refuse(ticket, of: server, error) }
        // The other members may have committed the commands that this one had in its log.
        let unknown = FlotillaError(
            .outcomeUnknown,
            "the member of \(server.creation.clusterName) that accepted the command was removed or stopped")
        reject(server.pending.drain(from: .zero), by: server, unknown)
        rejectLateReplies(of: server, unknown)
        reject(server.displaced.drain().map(\.waiter), by: server, unknown)
    }

    // MARK: Jobs

    /// Whether a job on a server's files is under way that can't be cancelled: the server must know how it ends.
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

    /// Ignores the results of jobs that read for a server which leaves the tables, and answers the requests behind
    /// them. Jobs that write go on.
    func cancelJobs(of server: HostedServer, _ error: FlotillaError) {
        for number in jobs.keys.sorted() {
            guard let job = jobs[number], job.server == server.uid else { continue }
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
