import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Expires sessions on the leader when their clients have sent no keep-alive for longer than the session lease.
extension Engine {
    /// Returns the lease that was recorded when the session was opened, or this node's default lease if none was
    /// recorded.
    func lease(of session: UInt64, in server: HostedServer) -> Duration {
        server.machine.sessions.lease(of: session) ?? configuration.sessionLease
    }

    /// Extends all session leases by `pause`, a period during which this process was suspended and could not receive
    /// keep-alives. Every lease also gets at least `catchUpTime` from now, so that the node can read the keep-alives
    /// that arrived during the pause.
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

    /// Fails the requests to open a session that have timed out. On a leader, also expires the sessions whose lease has
    /// run out.
    func checkSessions(of server: HostedServer) {
        let expired = server.sessions.waiters.removeExpired(at: now)
        respond(.error(FlotillaError(.timeout, "the session was not opened in time")), to: expired)
        let leads = server.core.role == .leader
        guard leads || !server.sessions.links.isEmpty else { return }
        let table = server.machine.sessions
        // Remove the connections of expired sessions on every member, because followers track session connections too.
        if !server.sessions.links.isEmpty {
            server.sessions.removeAll(except: table.ids, through: server.applied)
        }
        guard leads, table.count > 0, server.core.readyToServe, server.failure == nil else { return }
        let ids = table.ids
        server.sessions.removeAll(except: ids, through: server.applied)
        var silent: [UInt64] = []
        for id in ids where !server.sessions.ending.contains(id) {
            // A session that this leader has not heard from yet gets a full lease starting now.
            let seen = server.sessions.lastSeen[id] ?? now
            server.sessions.lastSeen[id] = seen
            if seen + lease(of: id, in: server) <= now { silent.append(id) }
        }
        // Ignore the result. Sessions that cannot be expired now are found again by the next check.
        _ = end(Array(silent.prefix(Limits.sessionsPerRequest)), of: server)
    }
}
