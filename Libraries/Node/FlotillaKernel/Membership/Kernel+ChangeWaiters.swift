import FlotillaConsensus
import FlotillaWire

/// A membership change that is in the log. Its request is answered once it is committed.
struct AwaitedChange {
    var change: MemberChanged
    /// Whether a voter was added. Then the answer waits until the member has its vote.
    var isForVote = false
    /// Whether the change has added the member, which is removed again if its node refuses it.
    var isNew = false
    /// Why the member's node refuses to host it.
    var refusal: FlotillaError?
}

/// Clients that wait until their membership changes are committed.
extension Kernel {
    /// Answers the requests whose outcome is known by now.
    func answerChangeWaiters(of server: HostedServer) {
        guard !server.changeWaiters.isEmpty else { return }
        for (ticket, waiter) in server.changeWaiters.drain() {
            if let response = outcome(of: waiter, until: ticket.deadline, in: server) {
                respond(response, to: ticket)
            } else {
                server.changeWaiters.add(ticket, for: waiter)
            }
        }
    }

    /// What became of a change; `nil` while that is not known.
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

    /// What became of a voter that was added. It gets its vote once it has the log. If it is new and its node refuses
    /// it, it is removed again.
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
        // The leader may be busy with another change. The removal waits for that while there is time.
        if waiter.isNew, case .notPermitted? = server.core.membershipRefusal, now + .seconds(1) < deadline {
            return nil
        }
        let isUndone = waiter.isNew && (try? self.change(.remove(member.uid), by: server)) != nil
        let rest = isUndone ? "it is removed again" : "it has no vote, and can be removed"
        // A client would take the node's reason for the leader's, and ask again.
        let code = [.unknownServer, .busy, .unreachable].contains(refusal.code) ? .refused : refusal.code
        return .error(FlotillaError(code, "\(member.id) was rejected by its node, \(rest): \(refusal.message)"))
    }

    /// A member's node refuses to host it.
    func memberWasRefused(_ uid: ServerUID, of server: HostedServer, _ refusal: FlotillaError) {
        guard server.changeWaiters.contains(where: { $0.change.member == uid }) else { return }
        server.changeWaiters.update { if $0.change.member == uid { $0.refusal = refusal } }
        markDirty(server)
    }

    /// Answers the requests whose deadline has passed.
    func checkChangeWaiters(of server: HostedServer) {
        if server.changeWaiters.contains(where: { $0.refusal != nil }) { answerChangeWaiters(of: server) }
        for (ticket, waiter) in server.changeWaiters.removeExpired(at: now) {
            let index = waiter.change.index
            let state =
                index <= server.core.commitIndex
                ? "is committed, and the member becomes a voter once it has caught up"
                : "is in the log and was not committed in time"
            respond(.error(FlotillaError(.outcomeUnknown, "the change at \(index) \(state)")), to: ticket)
        }
    }
}
