import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaWire

// Nodes accept new members and private stores on a candidate disk, because `Store.join` needs both. Whatever is created
// there disappears when the real disk is mounted, so commands check first.

extension FlotillaClient {
    /// Throws if a new member would be placed on a candidate disk.
    func checkDisk(of member: ServerID) async throws {
        if try await isOnCandidate(member) { throw Eligibility.Obstacle.candidate.error(on: member.node) }
    }
}

extension Store {
    /// Allows a store on a candidate disk only if a reachable node has a store that it can join.
    func checkDisk(_ context: ControlContext) async throws {
        guard try await client.isOnCandidate(server) else { return }
        guard try await client.isNameHeld(id) else { throw Eligibility.Obstacle.candidate.error(on: node.name) }
        context.errors.line(
            "flotilla: do not use this store before 'flotilla store join', because "
                + Eligibility.Obstacle.candidate.reason(on: node.name))
    }
}
