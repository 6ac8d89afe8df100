import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A closure that is called once, with either a state machine to read or the reason why the state machine cannot be
/// read. The closure must not retain the state machine.
package typealias StateLook = (Result<(machine: HostedMachine, context: QueryContext), FlotillaError>) -> Void

/// Serves queries from the node's own process. These queries read the state machine directly, without a connection.
extension Engine {
    /// Calls `look` with the state machine of this node's member of `cluster`, as soon as the state is recent enough
    /// for `consistency`.
    ///
    /// - Parameter timeout: The maximum time to wait for a sufficiently recent state.
    package func look(
        at cluster: ClusterName, _ consistency: QueryConsistency, timeout: Duration, _ look: @escaping StateLook
    ) {
        guard let server = servers[cluster] else {
            return look(
                .failure(FlotillaError(.unknownCluster, "node \(identity.name) has no member of cluster \(cluster)")))
        }
        server.counters.queries += 1
        var ticket = WaitingReads.Ticket(
            link: .none, body: ByteBuffer(), deadline: now + timeout, isForLeader: consistency == .leader)
        ticket.look = { [gate, uid = server.uid] state in
            let isOutermost = gate.enter(.query, of: uid)
            look(state)
            if isOutermost { gate.leave() }
        }
        serve(ticket, consistency, 1, by: server)
    }

    /// Fails all waiting queries. Called when the node shuts down.
    package func refuseReads() {
        let error = FlotillaError(.shuttingDown, "node \(identity.name) is stopping")
        for server in servers {
            for ticket in server.reads.removeExpired(Instant(nanoseconds: .max)) { refuse(ticket, of: server, error) }
        }
    }

    /// Passes the state machine of `server` to `look` once a majority has confirmed that the state is current.
    ///
    /// - Parameter entry: An entry that must be applied first. If one is given, the member must also still be leader.
    package func lookConsistently(
        at server: HostedServer, asLeaderAfter entry: LogIndex? = nil, _ look: @escaping StateLook
    ) {
        var ticket = WaitingReads.Ticket(link: .none, body: ByteBuffer(), deadline: now + configuration.readPatience)
        ticket.isForLeader = entry != nil
        ticket.after = entry.map { AppliedEntry(index: $0) }
        ticket.look = look
        serve(ticket, .consistent, 0, by: server)
    }
}
