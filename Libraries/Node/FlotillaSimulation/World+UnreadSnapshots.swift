import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Handles members that restarted with a bad sector in their snapshot.
///
/// Such a member keeps its vote and its log, but applies nothing. Its node cannot know whether the other members' disks
/// are failing too, so it waits for as long as the reads fail. The simulated operator sees that the other members are
/// healthy and deletes the member. The leader then replaces it with an empty member.
extension World {
    /// How long a snapshot may be unreadable before the simulated operator deletes its member.
    private static let timeout = Duration.seconds(5)

    /// Runs the simulation until all members of each cluster have applied their leader's whole log. Members whose
    /// snapshots stay unreadable are deleted and replaced.
    ///
    /// - Returns: Whether the members converged in time.
    func becomeEqual() -> Bool {
        var isAnyDeleted = false
        return advance(for: Self.healLimit) {
            if self.deleteServerWithoutReadableSnapshot() { isAnyDeleted = true }
            // After a deletion, also wait for the replacement member to appear.
            return self.areEqual && (!isAnyDeleted || self.allClustersServe)
        }
    }

    /// Deletes one member whose snapshot is unreadable, if its cluster has a majority without it. Returns whether a
    /// deletion was attempted.
    private func deleteServerWithoutReadableSnapshot() -> Bool {
        for computer in computers {
            for server in computer.serving?.kernel?.engine.serversWithoutReadableSnapshot(for: Self.timeout) ?? []
            where canDoWithout(server) {
                note("\(server.creation.id) is deleted, because its snapshot can't be read")
                checker.departures.permit(server.uid)
                // Ignore a rejected deletion, because the next call tries again.
                _ = computer.serving?.act { try? $0.deleteServer(of: server.creation.clusterName) }
                return true
            }
        }
        return false
    }

    /// Returns whether another member is the leader, and a majority of the voters, not counting `server`, has applied
    /// the whole log.
    private func canDoWithout(_ server: HostedServer) -> Bool {
        let name = server.creation.clusterName.description
        guard let leader = leader(ofClusterNamed: name)?.server, leader.uid != server.uid else { return false }
        let voters = leader.core.configuration.voters
        let equal = servers(ofClusterNamed: name).map(\.server).filter { other in
            other.uid != server.uid && other.applied == leader.core.lastIndex
                && voters.contains { $0.uid == other.uid }
        }
        return 2 * equal.count > voters.count
    }
}
