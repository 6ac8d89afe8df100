import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A request to delete a member, or to shrink the cluster to that member, that waits until a job on the member's files
/// has finished.
struct DelayedChange {
    var server: ServerUID
    var action: ServerControl
    var ticket: RequestTicket
}

/// Deletes members and shrinks clusters for operators, and responds once the change is durable.
extension Kernel {
    /// Deletes a member or shrinks its cluster to that member, and responds to the request when the change is durable.
    ///
    /// If the member is busy, the request waits on this node and stays bound to that member. Leaving the retry to the
    /// client would be unsafe, because the client can only name the cluster, and a new cluster may have the name by
    /// then.
    ///
    /// - Parameter uid: The only member that may be deleted, or `nil` to delete the member that currently has the name.
    func changeDurably(
        _ name: ClusterName, only uid: ServerUID? = nil, _ action: ServerControl, _ ticket: RequestTicket
    ) {
        let staged = restoredServers.first { $0.uid == uid && $0.creation.clusterName == name }
        let server = staged ?? servers[runningOrStopped: name]
        do throws(FlotillaError) {
            // Do not report success if this node runs on the wrong data directory. The member may exist in a directory
            // that is not mounted.
            if action == .delete, servers(named: name).isEmpty { try checkOwnDisk() }
            switch (action, uid) {
            case (.shrink, _): _ = try shrink(name)
            case (_, nil): try deleteServer(of: name)
            case (_, let uid?):
                if let server, server.uid == uid { try deleteServer(server) }
                if let creation = servers[lost: uid]?.creation, creation.clusterName == name {
                    deleteLostServer(creation)
                }
            }
        } catch {
            guard error.code == .busy, ticket.deadline > now, let server else {
                return engine.respond(.error(error), to: ticket)
            }
            delayedChanges.append(DelayedChange(server: server.uid, action: action, ticket: ticket))
            return
        }
        if let server = servers[name] { engine.seal(server) }
        respondOnceDurable(to: ticket)
    }

    /// Responds to a request when all write-ahead log records produced so far are durable. Even a request that changed
    /// nothing must wait, because an earlier request may have just made the same change.
    func respondOnceDurable(to ticket: RequestTicket) {
        let record = engine.disk.submitted + UInt64(engine.output.records.count)
        guard record > engine.disk.settled else { return engine.respond(.done, to: ticket) }
        engine.wait(ticket, for: record, in: &durableWaiters)
    }

    /// Retries the deletions and shrinks that were delayed because their member was busy.
    func retryDelayedChanges() {
        guard !delayedChanges.isEmpty else { return }
        let changes = delayedChanges
        delayedChanges = []
        for change in changes {
            if let server = servers[runningOrStopped: change.server] {
                changeDurably(server.creation.clusterName, only: server.uid, change.action, change.ticket)
            } else if case .delete = change.action {
                // The member may have been quarantined while the request waited, so delete the `lost` member instead.
                if let creation = servers[lost: change.server]?.creation { deleteLostServer(creation) }
                respondOnceDurable(to: change.ticket)
            } else {
                engine.respond(
                    .error(FlotillaError(.unknownServer, "the member was stopped or deleted")), to: change.ticket)
            }
        }
    }

    /// Responds to the requests whose change has become durable, and fails the requests whose deadline has passed.
    func checkDurableChanges() {
        engine.respond(.done, to: durableWaiters.removePrefix { $0 <= engine.disk.settled })
        let error = FlotillaError(
            .outcomeUnknown, "the change was made, but is not on disk yet: a power failure would undo it")
        engine.respond(.error(error), to: durableWaiters.removeExpired(at: now))
        engine.respond(.error(error), to: approvals.waiters.removeExpired(at: now))
        for (ticket, awaited) in rosterBook.waiters.removeExpired(at: now) {
            let late = FlotillaError(.outcomeUnknown, "format level \(awaited.level) is approved, and not reached yet")
            let awaitsLevel = FormatRules(ownRow.level).needsUpgrade(to: awaited.level)
            engine.respond(.error(awaitsLevel ? late : error), to: ticket)
        }
    }
}
