import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A request to delete a server, or to make it the only member, that waits until a job on the server's files has ended.
struct DelayedChange {
    var server: ServerUID
    var action: ServerControl
    var ticket: RequestTicket
}

extension Kernel {
    /// Deletes a server or makes it the only member, and answers the request once that is on disk.
    ///
    /// If that is not possible yet, the request waits here, for this server. A client that asks again can only name the
    /// cluster, and a new one may have the name by then.
    ///
    /// - Parameter uid: the only server that may be deleted; `nil` for what has the name.
    func changeDurably(
        _ name: ClusterName, only uid: ServerUID? = nil, _ action: ServerControl, _ ticket: RequestTicket
    ) {
        let server = servers[name] ?? stopped[name]
        do throws(FlotillaError) {
            // The member may be on the disk that is not mounted.
            if action == .delete, servers(named: name).isEmpty { try checkOwnDisk() }
            switch (action, uid) {
            case (.shrink, _): _ = try shrink(name)
            case (_, nil): try deleteServer(of: name)
            case (_, let uid?):
                if let server, server.uid == uid { try deleteServer(server) }
                if let creation = lost[uid]?.creation, creation.clusterName == name {
                    deleteLostServer(creation)
                }
            }
        } catch {
            guard error.code == .busy, ticket.deadline > now, let server else {
                return respond(.error(error), to: ticket)
            }
            delayedChanges.append(DelayedChange(server: server.uid, action: action, ticket: ticket))
            return
        }
        if let server = servers[name] { seal(server) }
        respondOnceDurable(to: ticket)
    }

    /// Answers a request once all records up to now are durable. If the request has changed nothing, an earlier one may
    /// have made the change a moment ago.
    func respondOnceDurable(to ticket: RequestTicket) {
        let record = disk.submitted + UInt64(output.records.count)
        guard record > disk.settled else { return respond(.done, to: ticket) }
        wait(ticket, for: record, in: &durableWaiters)
    }

    /// Carries out the changes that are possible by now.
    func retryDelayedChanges() {
        guard !delayedChanges.isEmpty else { return }
        let changes = delayedChanges
        delayedChanges = []
        for change in changes {
            if let server = hosted(change.server) {
                changeDurably(server.creation.clusterName, only: server.uid, change.action, change.ticket)
            } else if case .delete = change.action {
                // It may have been quarantined since then.
                if let creation = lost[change.server]?.creation { deleteLostServer(creation) }
                respondOnceDurable(to: change.ticket)
            } else {
                respond(.error(FlotillaError(.unknownServer, "the member was stopped or deleted")), to: change.ticket)
            }
        }
    }

    /// Answers the requests whose change is on disk, and those whose time is over.
    func checkDurableChanges() {
        respond(.done, to: durableWaiters.removePrefix { $0 <= disk.settled })
        let error = FlotillaError(
            .outcomeUnknown, "the change was made, but is not on disk yet: a power failure would undo it")
        respond(.error(error), to: durableWaiters.removeExpired(at: now))
        respond(.error(error), to: approvals.waiters.removeExpired(at: now))
        for (ticket, awaited) in rosterBook.waiters.removeExpired(at: now) {
            let late = FlotillaError(.outcomeUnknown, "format level \(awaited.level) is approved, and not reached yet")
            let awaitsLevel = FormatRules(ownRow.level).needsUpgrade(to: awaited.level)
            respond(.error(awaitsLevel ? late : error), to: ticket)
        }
    }
}
