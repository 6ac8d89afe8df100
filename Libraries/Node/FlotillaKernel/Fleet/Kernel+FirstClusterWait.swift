import FlotillaConsensus
import FlotillaFleet
import FlotillaWire

/// Delays the requests that would create the first cluster on an empty node, while the node waits to be contacted by an
/// existing fleet. See `FoundingState`.
extension Kernel {
    var founding: FoundingState { rosterBook.founding }

    /// Whether the fleet has an ID, for the simulator and tests. The kernel uses the rules of `founding`.
    package var isFounded: Bool { founding.isFounded }

    /// The reason why this node may not create a cluster yet, or `nil` if it may.
    var obstacleToFounding: String? {
        founding.reasonToWait(with: roster, at: now).map {
            "node \(identity.name) can't create a cluster yet, because \($0)"
        }
    }

    /// Calls `serve` immediately, or as soon as this node has joined a fleet or may create a new fleet.
    func whenFleetIsKnown(_ ticket: RequestTicket, _ serve: @escaping (Kernel) -> Void) {
        guard obstacleToFounding != nil else { return serve(self) }
        engine.wait(ticket, for: serve, in: &foundingWaiters)
    }

    func checkFoundingWaiters() {
        guard !foundingWaiters.isEmpty else { return }
        if let obstacle = obstacleToFounding {
            return engine.respond(
                .error(FlotillaError(.clusterNotFormed, obstacle)), to: foundingWaiters.removeExpired(at: now))
        }
        markDirectoryIfDue()
        for (ticket, serve) in foundingWaiters.drain() where engine.links[ticket.link] != nil { serve(self) }
    }
}
