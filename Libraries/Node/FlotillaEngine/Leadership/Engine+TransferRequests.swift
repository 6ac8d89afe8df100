import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Leadership transfers that clients request.
extension Engine {
    /// Transfers leadership for a client, and responds when the transfer has ended.
    package func transferLeadership(of server: HostedServer, to target: ServerUID, for ticket: RequestTicket) {
        precondition(server.transferWaiters.isEmpty, "\(server.creation.id) has two transfers")
        server.transferWaiters.add(ticket, for: target)
        step(server, .transferLeadership(to: target, giveUpAt: ticket.deadline))
    }

    /// Responds to the waiting client after the leadership transfer from `server` to `target` has succeeded or failed.
    func transferEnded(_ outcome: TransferOutcome, to target: ServerUID, for server: HostedServer) {
        handoverEnded(outcome, for: server)
        // Respond only to requests for this target. The node may have started this transfer automatically, just before
        // a client requested a transfer to a different member.
        respond(
            response(to: outcome, from: server, to: target), to: server.transferWaiters.remove { $0.awaited == target })
    }

    private func response(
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
