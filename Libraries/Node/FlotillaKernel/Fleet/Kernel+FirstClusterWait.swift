import FlotillaConsensus
import FlotillaFleet
import FlotillaWire

/// Requests that would create the first cluster of an empty node wait until `FoundingState` allows that.
extension Kernel {
    var founding: FoundingState { rosterBook.founding }

    /// Whether the fleet has an ID, for the simulator and tests. The kernel uses the rules of `founding`.
    package var isFounded: Bool { founding.isFounded }

    /// Why this node creates no cluster yet; `nil` if it does.
    var obstacleToFounding: String? {
        founding.reasonToWait(with: roster, at: now).map {
            "node \(identity.name) can't create a cluster yet, because \($0)"
        }
    }

    /// Serves a request now, or as soon as this node has joined a fleet or may found one.
    func whenFleetIsKnown(_ ticket: RequestTicket, _ serve: @escaping (Kernel) -> Void) {
        guard obstacleToFounding != nil else { return serve(self) }
        wait(ticket, for: serve, in: &foundingWaiters)
    }

    func checkFoundingWaiters() {
        guard !foundingWaiters.isEmpty else { return }
        if let obstacle = obstacleToFounding {
            return respond(
                .error(FlotillaError(.clusterNotFormed, obstacle)), to: foundingWaiters.removeExpired(at: now))
        }
        for (ticket, serve) in foundingWaiters.drain() where links[ticket.link] != nil { serve(self) }
    }
}
