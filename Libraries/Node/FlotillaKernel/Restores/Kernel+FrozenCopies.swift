import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A frozen copy is a restored member that has its name, but stays a non-voter. Its state never changes, so it answers
/// queries of every consistency locally, and presents itself to clients as the leader. It is never a Raft leader, so it
/// takes no commands, fires no timers and calls no handlers.
extension Kernel {
    /// Lets clients find a copy, as soon as it has applied its whole log.
    func freeze(_ server: HostedServer) {
        guard server.applied == server.core.lastIndex || server.failure != nil, let staging = server.fleet.staging,
            var decision = staging.attempt?.decision
        else { return }
        // The record of the old cluster's deletion may be gone by the next start.
        decision.replaced = nil
        saveDecision(decision, of: server.uid)
        staging.holdsName = false
        engine.expose(server, as: .frozen)
        engine.resumeVisits(to: server)
        engine.respond(.done, to: staging.waiters.drain())
    }

    func unfreeze(_ server: HostedServer, _ ticket: RequestTicket) {
        guard let staging = server.fleet.staging else { return engine.respond(.done, to: ticket) }
        guard !server.isHidden else { return engine.respond(.error(notStaged(server)), to: ticket) }
        engine.wait(ticket, for: (), in: &staging.waiters)
        if server.isFrozen { activate(server) }
    }
}
