import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Handles client requests to transfer leadership.
extension Kernel {
    func transfer(_ server: HostedServer, to node: NodeName, _ ticket: RequestTicket) {
        guard server.core.role == .leader else { return engine.respond(.error(engine.notLeader(server)), to: ticket) }
        guard let member = server.core.configuration.members.first(where: { $0.id.node == node }) else {
            let error = FlotillaError(.unknownMember, "\(server.creation.clusterName) has no member on \(node)")
            // Confirm leadership with a majority before reporting that the target is not a member, because a newer
            // leader may have added the target.
            return engine.respondOnceConfirmed(
                server, to: ticket.link, correlation: ticket.correlation, needsMachine: false
            ) {
                _ in
                .error(error)
            }
        }
        guard member.uid == server.uid || server.core.isUp(member.uid) else {
            let error = FlotillaError(.notUpToDate, "\(member.id) is not up")
            return engine.respond(.error(error), to: ticket)
        }
        if let refusal = refusalOfTransfer(to: member, by: server) {
            return engine.respond(.error(refusal), to: ticket)
        }
        guard server.transferWaiters.isEmpty else {
            return engine.respond(
                .error(FlotillaError(.transferring, "another leadership transfer is in progress")), to: ticket)
        }
        // Record that an operator chose the target, so that leader balancing does not undo the transfer. Skip this for
        // a drain, whose only goal is to move leadership off this node.
        if member.uid == server.uid {
            choose(server, for: server.core.term)
        } else if willingness != .drained {
            send(.chosenLeader(member.uid, server.core.term.next), to: member.nodeID)
        }
        engine.transferLeadership(of: server, to: member.uid, for: ticket)
    }

    /// Asks the leader `server` to transfer leadership to `target`, as a client's transfer request would.
    package func transferLeadership(of server: HostedServer, to target: ServerUID) {
        engine.step(server, .transferLeadership(to: target, giveUpAt: now + .seconds(2)))
    }

    /// Makes `server` start an election, as a client's election request would.
    package func triggerElection(of server: HostedServer) {
        if server.fleet.nameCheck?.mode != .private { setStartMode(.named, of: server) }
        choose(server, for: server.core.term.next)
        engine.step(server, .triggerElection)
    }
}
