import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Handles client requests to transfer leadership.
extension Kernel {
    func transfer(_ server: HostedServer, to node: NodeName, _ ticket: RequestTicket) {
        guard server.core.role == .leader else { return respond(.error(notLeader(server)), to: ticket) }
        guard let member = server.core.configuration.members.first(where: { $0.id.node == node }) else {
            let error = FlotillaError(.unknownMember, "\(server.creation.clusterName) has no member on \(node)")
            // Confirm leadership with a majority before reporting that the target is not a member, because a newer
            // leader may have added the target.
            return respondOnceConfirmed(server, to: ticket.link, correlation: ticket.correlation, needsMachine: false) {
                _ in
                .error(error)
            }
        }
        guard member.uid == server.uid || server.core.isUp(member.uid) else {
            let error = FlotillaError(.notUpToDate, "\(member.id) is not up")
            return respond(.error(error), to: ticket)
        }
        if let refusal = refusalOfTransfer(to: member, by: server) { return respond(.error(refusal), to: ticket) }
        guard server.transferWaiters.isEmpty else {
            return respond(
                .error(FlotillaError(.transferring, "another leadership transfer is in progress")), to: ticket)
        }
        // Record that an operator chose the target, so that leader balancing does not undo the transfer. Skip this for
        // a drain, whose only goal is to move leadership off this node.
        if member.uid == server.uid {
            choose(server, for: server.core.term)
        } else if willingness != .drained {
            send(.chosenLeader(member.uid, server.core.term.next), to: member.nodeID)
        }
        server.transferWaiters.add(ticket, for: member.uid)
        step(server, .transferLeadership(to: member.uid, giveUpAt: ticket.deadline))
    }

    func response(
        to outcome: TransferOutcome, from server: HostedServer, to target: ServerUID
    ) -> ClientResponse {
        switch outcome {
        case .completed(by: target): .done
        // A member other than the target was elected. Redirect the client to the new leader.
        case .completed: .error(notLeader(server))
        // This member lost leadership while the target was catching up.
        case .timedOut where server.core.role != .leader, .notUpToDate where server.core.role != .leader:
            .error(notLeader(server))
        // The transfer may still succeed, because the message that tells the target to take over may be delayed on a
        // congested connection.
        case .timedOut:
            .error(
                FlotillaError(
                    .notUpToDate,
                    """
                    the target has not taken over in time, and still may; \(server.creation.id) is the leader for now
                    """))
        case .notUpToDate:
            .error(
                FlotillaError(
                    .notUpToDate, "the target has not taken over in time; \(server.creation.id) remains the leader"))
        case .refused(.alreadyLeader):
            .error(FlotillaError(.alreadyLeader, "\(server.creation.id) is already the leader"))
        case .refused(.unknownMember):
            .error(FlotillaError(.unknownMember, "the target is not a member of \(server.creation.clusterName)"))
        case .refused(.nonVoter):
            .error(FlotillaError(.nonVoter, "the target is not a voter of \(server.creation.clusterName)"))
        case .refused(.notLeader): .error(notLeader(server))
        case .refused(.transferInProgress):
            .error(FlotillaError(.transferring, "another leadership transfer is in progress"))
        }
    }
}
