import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaWire

// Checks for a *candidate* data directory: a directory other than the one that the fleet expects for a node, for
// example because a volume is not mounted. A node on such a directory accepts new members and single-node stores,
// because `Store.join` needs both. That data disappears when the expected directory is mounted again, so CLI commands
// check the directory before they create a member or a store.

extension FlotillaClient {
    /// Throws if the new member's node is running with a data directory other than the one that the fleet expects. An
    /// unreachable node causes only a warning, because a member may be added while its node is down.
    func checkDisk(of member: ServerID, _ context: ControlContext) async throws {
        guard let isCandidate = try await isOnCandidate(member) else {
            return context.errors.line(
                "flotilla: node \(member.node) is not reachable, so its data directory was not checked")
        }
        if isCandidate { throw Eligibility.Obstacle.candidate.error(on: member.node) }
    }
}

extension Store {
    /// Throws if the store's node is running with a data directory other than the one that the fleet expects. If a
    /// reachable node has a store with the same name, which this store can join, only prints a warning.
    func checkDisk(_ context: ControlContext) async throws {
        guard let isCandidate = try await client.isOnCandidate(server) else {
            throw FlotillaError(.unreachable, "node \(node.name) is not reachable")
        }
        guard isCandidate else { return }
        guard try await client.isNameHeld(id) else { throw Eligibility.Obstacle.candidate.error(on: node.name) }
        context.errors.line(
            "flotilla: do not use this store before 'flotilla store join', because "
                + Eligibility.Obstacle.candidate.reason(on: node.name))
    }
}
