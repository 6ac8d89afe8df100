import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Makes the members on these nodes the voters of the cluster, and removes all others.
    ///
    /// It changes one member at a time. It adds the missing ones and waits for their votes before it removes any, so the
    /// cluster never has fewer voters than before or after. The data of a removed member stays on its node.
    ///
    /// - Parameter timeout: the limit for the whole call, including the time for new members to get the log.
    /// - Throws: `FlotillaError` with `invalidArgument` for an empty list or a node that is in it twice; otherwise as
    ///   `addMember`, `waitForVote` and `removeMember`. Some changes may be made by then: call it again to go on.
    public func setMembers(_ nodes: [NodeName], timeout: Duration? = nil) async throws {
        guard (1...Limits.members).contains(nodes.count), Set(nodes).count == nodes.count else {
            throw FlotillaError(
                .invalidArgument, "a cluster has 1 to \(Limits.members) members on different nodes, not \(nodes)")
        }
        let deadline = client.deadline(timeout)
        var before: ClusterConfiguration?
        while true {
            let list = try await members(timeout: client.timeLeft(until: deadline))
            before = before ?? list.configuration
            do {
                guard try await step(from: list.configuration, to: nodes, deadline) else { return }
            } catch let error as FlotillaError {
                // The promotion of a new member may not be committed yet.
                guard error.code == .clusterChangeNotPermitted, deadline - .now() > .milliseconds(200) else {
                    guard before != list.configuration else { throw error }
                    let now = list.configuration.members.map(\.id.node.description).joined(separator: ", ")
                    throw FlotillaError(error.code, "\(error.message); by now the members are on \(now)")
                }
                try await client.pause(before: deadline)
            }
        }
    }

    /// Makes the next change.
    ///
    /// - Returns: `false` if none is left.
    private func step(
        from configuration: ClusterConfiguration, to nodes: [NodeName], _ deadline: NIODeadline
    ) async throws -> Bool {
        let timeout = client.timeLeft(until: deadline)
        for node in nodes {
            guard let member = configuration.members.first(where: { $0.id.node == node }), member.role != .nonVoter
            else {
                try await addMember(on: node, timeout: timeout)
                return true
            }
            guard !member.isVoter else { continue }
            try await waitForVote(of: member.uid, timeout: timeout)
            return true
        }
        guard let extra = configuration.members.first(where: { !nodes.contains($0.id.node) }) else { return false }
        try await removeMember(extra.id, timeout: timeout)
        return true
    }
}
