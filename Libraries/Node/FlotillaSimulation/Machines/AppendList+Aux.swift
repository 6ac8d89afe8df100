import FlotillaMachine
import FlotillaWire

/// The auxiliary state of `AppendList`, which is local to each member and not replicated. Each member monitors sessions
/// and nodes, and asks the leader to append commands on its behalf.
extension AppendList {
    /// The nodes and sessions that a member monitors, and whether each node is up.
    package struct Watch: Sendable {
        var nodes: [NodeName: Bool] = [:]
        var sessions: Set<SessionID> = []
    }

    package static func makeAux(configuration: MachineConfiguration) -> Watch { Watch() }

    /// Handles an event for the member's non-replicated auxiliary state. For a `.call` event, returns the member's last
    /// applied index.
    package func handle(
        _ event: AuxEvent<Int64>, aux: inout Watch, at context: AuxContext, effects: inout Effects
    ) -> Int64? {
        switch event {
        case .call: return Int64(context.index.rawValue)
        case .cast(let number):
            // Submit a command with an element that no client uses. Applying this command then cannot be mistaken for
            // one of the self-submitted (echo) commands that `ListEffects` is waiting for.
            effects.tryAppend(Command(key: Command.echo, element: UInt64(bitPattern: -1 - abs(number % 1_000))))
            watch(&aux, &effects)
        case .down(let session, _): aux.sessions.remove(session)
        case .nodeUp(let node): aux.nodes[node] = true
        case .nodeDown(let node): aux.nodes[node] = false
        case .applied, .tick: break
        }
        return nil
    }

    /// Replaces the member's local monitors with monitors for the nodes and sessions listed in the replicated state.
    private func watch(_ aux: inout Watch, _ effects: inout Effects) {
        for node in aux.nodes.keys.sorted() { effects.demonitorForAux(node) }
        for session in aux.sessions.sorted() { effects.demonitorForAux(session) }
        aux = Watch()
        for node in watchedNodes {
            aux.nodes[node] = false
            effects.monitorForAux(node)
        }
        for session in watchedSessions {
            aux.sessions.insert(session)
            effects.monitorForAux(session)
        }
    }
}
