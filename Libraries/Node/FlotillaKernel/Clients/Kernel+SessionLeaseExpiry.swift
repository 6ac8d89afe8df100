import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// A leader ends a session when its client has been silent for longer than the lease.
extension Kernel {
    /// The lease that a session began with, or this node's if the entry names none.
    func lease(of session: UInt64, in server: HostedServer) -> Duration {
        server.machine.sessions.lease(of: session) ?? configuration.sessionLease
    }

    /// Extends all leases by the time for which this node stood still, since it could not hear any client. What clients
    /// have sent meanwhile is still to be read, so no lease ends before there was time for that.
    func extendLeases(by pause: Duration) {
        let earliest = now + Self.catchUpTime
        for server in servers {
            for (id, seen) in server.sessions.lastSeen {
                let end = seen + pause + lease(of: id, in: server)
                server.sessions.lastSeen[id] = seen + pause + (earliest - end)
            }
        }
    }

    private static let catchUpTime = Duration.seconds(1)

    /// Ends the sessions whose clients were silent for longer than the lease.
    func checkSessions(of server: HostedServer) {
        let expired = server.sessions.waiters.removeExpired(at: now)
        respond(.error(FlotillaError(.timeout, "the session was not opened in time")), to: expired)
        let leads = server.core.role == .leader
        guard leads || !server.sessions.links.isEmpty else { return }
        let table = server.machine.sessions
        // Followers keep connections, too.
        if !server.sessions.links.isEmpty {
            server.sessions.removeAll(except: table.ids, through: server.applied)
        }
        guard leads, table.count > 0, server.core.readyToServe, server.failure == nil else { return }
        let ids = table.ids
        server.sessions.removeAll(except: ids, through: server.applied)
        var silent: [UInt64] = []
        for id in ids where !server.sessions.ending.contains(id) {
            // Sessions that an earlier leader has seen get a whole lease from this one.
            let seen = server.sessions.lastSeen[id] ?? now
            server.sessions.lastSeen[id] = seen
            if seen + lease(of: id, in: server) <= now { silent.append(id) }
        }
        // Those that can't end now are still silent at the next check.
        _ = end(Array(silent.prefix(Limits.sessionsPerRequest)), of: server)
    }
}
