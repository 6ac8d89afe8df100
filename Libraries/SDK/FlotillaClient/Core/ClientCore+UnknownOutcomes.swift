import FlotillaWire

/// Decides whether an operation that fails has an unknown outcome.
extension ClientCore {
    /// Fails an operation for which the client has stopped waiting. The error is `outcomeUnknown` for a command that
    /// may have been applied, and `error` otherwise.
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

    /// Returns the member to which an operation was sent, or `nil` if the operation is still queued or its connection
    /// is lost.
    func serverAsked(_ slot: Slot) -> ServerID? {
        guard case .sent(let connection) = slot.state,
            let node = links.lazy.compactMap(\.connection).first(where: { $0.number == connection })?.node
        else { return nil }
        return ServerID(cluster: route(slot.route).0.name, node: node.name)
    }

    /// Fails an operation that a node has rejected permanently. The rejection covers only the last attempt, so the
    /// outcome is unknown if an earlier attempt may have been applied.
    func finish(_ number: Int, refusedBecause error: FlotillaError) {
        if error.code == .outcomeUnknown { counters.unknowns += 1 }
        guard table[number].isUncertain else { return finish(number, error) }
        finish(number, abandonedBecause: error, what: "no response came at first, and then: \(error.message)")
    }
}
