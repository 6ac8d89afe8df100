import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore

/// Called once, with a machine to read or the reason why it can't be read. It must not keep the machine.
package typealias StateLook = (Result<(machine: HostedMachine, context: QueryContext), FlotillaError>) -> Void

/// Queries from the process that runs the node. They read the machine itself, without a connection.
extension Kernel {
    /// Shows the machine of a cluster's server on this node, as soon as its state is as fresh as `consistency` asks.
    ///
    /// - Parameter patience: how long to wait for that at most.
    package func look(
        at cluster: ClusterName, _ consistency: QueryConsistency, patience: Duration, _ look: @escaping StateLook
    ) {
        guard let server = servers[cluster] else {
            return look(
                .failure(FlotillaError(.unknownCluster, "node \(identity.name) has no member of cluster \(cluster)")))
        }
        server.counters.queries += 1
        let ticket = WaitingReads.Ticket(
            link: .none, body: ByteBuffer(), deadline: now + patience, isForLeader: consistency == .leader, look: look)
        serve(ticket, consistency, 1, by: server)
    }

    /// Refuses all waiting queries, because the node stops.
    package func refuseReads() {
        let error = FlotillaError(.shuttingDown, "node \(identity.name) is stopping")
        for server in servers {
            for ticket in server.reads.removeExpired(Instant(nanoseconds: .max)) { refuse(ticket, of: server, error) }
        }
    }
}
