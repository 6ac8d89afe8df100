import FlotillaWire

/// Decides whether an operation that fails has an unknown outcome.
extension ClientCore {
    /// Fails an operation that was given up: with `outcomeUnknown` if it is a command that may be applied, otherwise
    /// with `error`.
    func finish(_ number: Int, abandonedBecause error: any Error, what: String) {
        if table[number].mayBeApplied {
            counters.unknowns += 1
            let leader = serverAsked(table[number]) ?? route(table[number].route).0.leader?.id
            finish(
                number,
                FlotillaError(.outcomeUnknown, "the command may or may not be applied: \(what)", leader: leader))
        } else {
            finish(number, error)
        }
    }

    /// The server that an operation was sent to; `nil` if it still waits to be sent, or the connection is lost.
    func serverAsked(_ slot: Slot) -> ServerID? {
        guard case .sent(let connection) = slot.state,
            let node = links.lazy.compactMap(\.connection).first(where: { $0.number == connection })?.node
        else { return nil }
        return ServerID(cluster: route(slot.route).0.name, node: node.name)
    }

    /// Fails an operation that a node has rejected for good. The rejection is only about the last copy of a command, so
    /// if an earlier copy may be applied, the outcome is unknown.
    func finish(_ number: Int, refusedBecause error: FlotillaError) {
        if error.code == .outcomeUnknown { counters.unknowns += 1 }
        guard table[number].isUncertain else { return finish(number, error) }
        finish(number, abandonedBecause: error, what: "no response came at first, and then: \(error.message)")
    }
}
