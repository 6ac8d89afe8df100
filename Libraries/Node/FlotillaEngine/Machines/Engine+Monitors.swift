import FlotillaMachine
import FlotillaWire

/// Implements the session and node monitors of state machines. The leader detects each change, and delivers it to the
/// state machine as an event in the Raft log.
extension Engine {
    func monitor(_ watched: Effect.Watched, for server: HostedServer) {
        switch watched {
        case .session(let session):
            if server.machine.sessions.contains(session.rawValue) {
                server.monitors.sessions.insert(session)
            } else {
                queueMachineEvent(.down(session, .unknown), of: server)
            }
        case .node(let node):
            server.monitors.nodes[node] = isUp(node)
            queueMachineEvent(isUp(node) ? .nodeUp(node) : .nodeDown(node), of: server)
        }
    }

    /// Notifies the state machines that monitor `node` if the node has come up or gone down. The status is determined
    /// by name, because a node with a new data directory may come up before its predecessor with the same name is
    /// detected as down.
    func notifyMonitors(ofNode node: NodeName) {
        let isUp = isUp(node)
        for server in servers {
            notifyAux(of: node, isUp: isUp, of: server)
            guard server.monitors.nodes[node] == !isUp else { continue }
            server.monitors.nodes[node] = isUp
            queueMachineEvent(isUp ? .nodeUp(node) : .nodeDown(node), of: server)
        }
    }

    /// Notifies the state machine of the monitored sessions that have closed or expired.
    func notifySessionMonitors(of server: HostedServer) {
        guard !server.monitors.sessions.isEmpty || !server.monitors.aux.sessions.isEmpty else { return }
        let table = server.machine.sessions
        guard table.ends != server.monitors.endsSeen else { return }
        server.monitors.endsSeen = table.ends
        notifyAuxOfEndedSessions(of: server)
        for session in server.monitors.sessions.sorted() where !table.contains(session.rawValue) {
            server.monitors.sessions.remove(session)
            queueMachineEvent(.down(session, .ended), of: server)
        }
    }

    package func isUp(_ node: NodeName) -> Bool {
        node == identity.name || peers.contains { $0.name == node && $0.isUp }
    }
}
