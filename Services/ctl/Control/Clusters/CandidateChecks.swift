import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaWire

// Nodes accept new members and private stores on a candidate disk, because `Store.join` needs both. Whatever is created
// there disappears when the real disk is mounted, so commands check first.

extension FlotillaClient {
    /// Throws if a new member would be placed on a candidate disk. An unreachable node causes only a warning, because a
    /// member may be added while its node is down.
    func checkDisk(of member: ServerID, _ context: ControlContext) async throws {
        guard let isCandidate = try await isOnCandidate(member) else {
            return context.errors.line(
                "flotilla: node \(member.node) is not reachable, so its data directory was not checked")
        }
        if isCandidate { throw Eligibility.Obstacle.candidate.error(on: member.node) }
    }
}

extension Store {
    /// Allows a store on a candidate disk only if a reachable node has a store that it can join.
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
