import FlotillaMachine
import FlotillaWire

/// Implements the session and node monitors of a state machine's auxiliary state, which is local to each member and not
/// replicated. Every member notifies its own auxiliary state, whether or not the member is leader.
extension Engine {
    func monitorForAux(_ watched: Effect.Watched, of server: HostedServer) {
        guard server.machine.hasAux else { return }
        switch watched {
        case .session(let session):
            if server.machine.sessions.contains(session.rawValue) {
                server.monitors.aux.sessions.insert(session)
            } else {
                queueAuxEvent(.down(session, .unknown), of: server)
            }
        case .node(let node):
            server.monitors.aux.nodes[node] = isUp(node)
            queueAuxEvent(isUp(node) ? .nodeUp(node) : .nodeDown(node), of: server)
        }
    }

    func demonitorForAux(_ watched: Effect.Watched, of server: HostedServer) {
        switch watched {
        case .session(let session): server.monitors.aux.sessions.remove(session)
        case .node(let node): server.monitors.aux.nodes[node] = nil
        }
    }

    /// Notifies the member's auxiliary state if it monitors `node` and the node has come up or gone down.
    func notifyAux(of node: NodeName, isUp: Bool, of server: HostedServer) {
        guard server.monitors.aux.nodes[node] == !isUp else { return }
        server.monitors.aux.nodes[node] = isUp
        queueAuxEvent(isUp ? .nodeUp(node) : .nodeDown(node), of: server)
    }

    /// Notifies the member's auxiliary state of the monitored sessions that have closed or expired.
    func notifyAuxOfEndedSessions(of server: HostedServer) {
        let table = server.machine.sessions
        for session in server.monitors.aux.sessions.sorted() where !table.contains(session.rawValue) {
            server.monitors.aux.sessions.remove(session)
            queueAuxEvent(.down(session, .ended), of: server)
        }
    }

    func queueAuxEvent(_ event: RawAuxEvent, of server: HostedServer) {
        server.monitors.aux.undelivered.append(event)
        if !server.monitors.aux.isDelivering { markDirty(server) }
    }

    /// Delivers the queued monitor events to the member's auxiliary state.
    ///
    /// - Returns: Whether new events were queued during the delivery.
    func deliverAuxEvents(of server: HostedServer) -> Bool {
        guard !server.monitors.aux.undelivered.isEmpty, server.failure == nil, server.hasMachine, !server.isLent else {
            return false
        }
        let events = server.monitors.aux.undelivered
        server.monitors.aux.undelivered.removeAll()
        server.monitors.aux.isDelivering = true
        for event in events { tellAux(event, of: server) }
        server.monitors.aux.isDelivering = false
        return !server.monitors.aux.undelivered.isEmpty
    }
}
