import FlotillaConsensus
import FlotillaWire

/// A membership change that is in the Raft log, and whose client receives a response when the change is committed.
struct AwaitedChange {
    var change: MemberChanged
    /// Whether the request adds a voter. If so, the response waits until the new member has been promoted to voter.
    var isForVote = false
    /// Whether the change added a new member. A new member is removed again if its node rejects it.
    var isNew = false
    /// The error with which the member's node rejected the member, if any.
    var refusal: FlotillaError?
}

/// Responds to the clients that wait until their membership changes are committed.
extension Kernel {
    /// Responds to the membership change requests whose outcome is now known.
    package func answerChangeWaiters(of server: HostedServer) {
        guard !server.fleet.changeWaiters.isEmpty else { return }
        for (ticket, waiter) in server.fleet.changeWaiters.drain() {
            if let response = outcome(of: waiter, until: ticket.deadline, in: server) {
                engine.respond(response, to: ticket)
            } else {
                server.fleet.changeWaiters.add(ticket, for: waiter)
            }
        }
    }

    /// Returns the response for a membership change, or `nil` if the outcome is not known yet.
    private func outcome(of waiter: AwaitedChange, until deadline: Instant, in server: HostedServer) -> ClientResponse?
    {
        let change = waiter.change
        guard change.index <= server.core.commitIndex else { return nil }
        if waiter.isForVote, let member = server.core.committedConfiguration.member(change.member) {
            return outcomeOfVote(member, for: waiter, until: deadline, in: server)
        }
        switch server.core.logTerms.term(at: change.index) {
        case change.term where waiter.isForVote:
            return .error(FlotillaError(.overwritten, "the member was removed before it became a voter"))
        case change.term: return .memberChanged(change)
        case nil:
            return .error(
                FlotillaError(
                    .outcomeUnknown, "the membership change at index \(change.index) was compacted into a snapshot"))
        default:
            return .error(
                FlotillaError(.overwritten, "another leader's entry has overwritten the membership change"))
        }
    }

    /// Returns the response to a request that adds a voter, or `nil` while the member is still catching up. If the
    /// member is new and its node has rejected it, this method also removes the member.
    private func outcomeOfVote(
        _ member: Member, for waiter: AwaitedChange, until deadline: Instant, in server: HostedServer
    ) -> ClientResponse? {
        if member.isVoter {
            var change = waiter.change
            change.index = server.core.committedConfigurationIndex
            change.term = server.core.logTerms.term(at: change.index) ?? change.term
            return .memberChanged(change)
        }
        guard let refusal = waiter.refusal else { return nil }
        // If the leader is busy with another membership change, postpone the removal while the request has time left.
        if waiter.isNew, case .notPermitted? = server.core.membershipRefusal, now + .seconds(1) < deadline {
            return nil
        }
        let isUndone = waiter.isNew && (try? self.change(.remove(member.uid), by: server)) != nil
        let rest = isUndone ? "it is removed again" : "it has no vote, and can be removed"
        // Replace retryable error codes with `refused`. The client would otherwise attribute the other node's error to
        // the leader, and retry.
        let code = [.unknownServer, .busy, .unreachable].contains(refusal.code) ? .refused : refusal.code
        return .error(FlotillaError(code, "\(member.id) was rejected by its node, \(rest): \(refusal.message)"))
    }

    /// Records that a member's node has rejected the member, so that the requests that wait for the member can fail.
    func memberWasRefused(_ uid: ServerUID, of server: HostedServer, _ refusal: FlotillaError) {
        guard server.fleet.changeWaiters.contains(where: { $0.change.member == uid }) else { return }
        server.fleet.changeWaiters.update { if $0.change.member == uid { $0.refusal = refusal } }
        engine.markDirty(server)
    }

    /// Fails the membership change requests whose deadline has passed, or whose member was rejected by its node.
    func checkChangeWaiters(of server: HostedServer) {
        if server.fleet.changeWaiters.contains(where: { $0.refusal != nil }) { answerChangeWaiters(of: server) }
        for (ticket, waiter) in server.fleet.changeWaiters.removeExpired(at: now) {
            let index = waiter.change.index
            let state =
                index <= server.core.commitIndex
                ? "is committed, and the member becomes a voter once it has caught up"
                : "is in the log and was not committed in time"
            engine.respond(.error(FlotillaError(.outcomeUnknown, "the change at \(index) \(state)")), to: ticket)
        }
    }
}
