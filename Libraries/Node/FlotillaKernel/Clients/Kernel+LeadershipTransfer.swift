import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Leadership transfers that clients ask for.
extension Kernel {
    func transfer(_ server: HostedServer, to node: NodeName, _ ticket: RequestTicket) {
        guard server.core.role == .leader else { return respond(.error(notLeader(server)), to: ticket) }
        guard let member = server.core.configuration.members.first(where: { $0.id.node == node }) else {
            let error = FlotillaError(.unknownMember, "\(server.creation.clusterName) has no member on \(node)")
            // A newer leader may have added it.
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
        // A drain chooses no leader: it only wants this node to lead nothing.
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
        // Another member was elected meanwhile. The client can ask that one.
        case .completed: .error(notLeader(server))
        // It was deposed while the target was catching up.
        case .timedOut where server.core.role != .leader, .notUpToDate where server.core.role != .leader:
            .error(notLeader(server))
        // On a full link the request to take over may still be on its way.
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
