import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Requests the replacement of members whose snapshot or state is permanently corrupted, but whose term, vote and last
/// log entries are intact.
///
/// A corrupted member cannot know whether its cluster has a majority without it. The member therefore only asks its
/// leader for a replacement, and continues to vote and store entries until its removal is committed. Its node deletes
/// the member when the leader asks the node to start the new member.
extension Engine {
    /// The interval at which a corrupted member repeats its request for a replacement.
    private static let requestInterval = Duration.milliseconds(500)

    // MARK: On this node

    /// Makes `server` ask its leader repeatedly for a replacement, until the member is replaced.
    func requestReplacement(of server: HostedServer, because reason: String) {
        guard server.nextReplacementRequest == nil else { return }
        server.nextReplacementRequest = now
        trackTimeouts(of: server)
        output.events.append(.serverCorrupted(server.creation.id, reason: reason))
    }

    /// Returns whether the leader may replace `server` with a new member on this node, because `server` is corrupted or
    /// lacks disk space or memory.
    package func awaitsReplacement(_ server: HostedServer) -> Bool {
        server.nextReplacementRequest != nil || isStarved(server)
    }

    /// Sends a corrupted member's replacement request to its leader, if the request is due. A diverged member asks all
    /// members, so that a new leader is prepared too.
    func repeatReplacementRequest(of server: HostedServer) {
        guard let time = server.nextReplacementRequest, time <= now, let leader = server.core.leader else { return }
        server.nextReplacementRequest = now + Self.requestInterval
        let index: LogIndex? = if case .replacing(let index)? = server.distrust?.stage { index } else { nil }
        for member in server.members where member.uid == leader || index != nil {
            guard let peer = member.peer else { continue }
            let address = ConsensusAddress(cluster: server.creation.clusterID, sender: server.uid, target: member.uid)
            send(.replacement(Replacement(address: address, snapshotIndex: index)), to: peer)
        }
    }

    // MARK: On the leader's node
}
