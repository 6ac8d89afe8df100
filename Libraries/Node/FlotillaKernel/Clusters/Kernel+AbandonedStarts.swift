import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Starts that are given up: they get no majority, or another cluster has the name.
extension Kernel {
    /// Gives up the start of a server's cluster: deletes the server, tells the nodes of the other members, and answers the
    /// clients that wait.
    func giveUp(_ server: HostedServer, _ error: FlotillaError) {
        delete(server, isGivenUp: true)
        announceGivenUp(server.creation.clusterID, server.creation.initial.members, error)
    }

    /// Gives up a start that this node coordinates. Its own member stays if the cluster may live all the same.
    func abandon(_ start: ClusterStart, _ error: FlotillaError) {
        if let server = servers[start.request.cluster], mayBeGivenUp(server), server.core.term == .zero {
            delete(server, isGivenUp: true)
        }
        announceGivenUp(start.request.cluster, start.members, error)
    }

    private func announceGivenUp(_ cluster: ClusterID, _ members: [Member], _ error: FlotillaError) {
        for member in members {
            // The node of a stand-in may host a member of another attempt.
            let peer =
                member.nodeID.isStandIn
                ? peers.first { $0.name == member.id.node && $0.isUp } : peersByID[member.nodeID]
            if let peer { send(.deleteServer(cluster), to: peer) }
        }
        for ticket in starts.removeValue(forKey: cluster)?.tickets ?? [] { respond(.error(error), to: ticket) }
    }

    /// Another node has given up the start of a cluster.
    ///
    /// The member here gives up too, unless a client waits for the start. If it has taken part in an election, the winner
    /// may count on it. Then it stays until the members that have given up leave no majority.
    func startWasGivenUp(_ cluster: ClusterID, by peer: Peer) {
        // The coordinator of a failed census gives its catalogue up.
        if let server = servers[cluster], server.isCatalogue, server !== catalogueServer { return delete(server) }
        guard let node = peer.id, let server = servers[cluster], mayBeGivenUp(server) else { return }
        server.nameCheck = server.nameCheck ?? NameCheck()
        server.nameCheck?.givenUp.insert(node)
        let members = server.creation.initial.members
        let left = members.count { server.nameCheck?.givenUp.contains($0.nodeID) != true }
        if 2 * left <= members.count {
            let reason = "a majority of \(server.creation.clusterName) has abandoned the cluster's creation"
            giveUp(server, FlotillaError(.clusterNotFormed, reason))
        } else if starts[cluster] == nil, server.core.term == .zero {
            delete(server, isGivenUp: true)
        }
    }

    /// Whether a server has nothing that a client may have been promised: no committed entry, no command, and no change of
    /// members.
    private func mayBeGivenUp(_ server: HostedServer) -> Bool {
        server.core.commitIndex == .zero && server.core.hasBeenMember && server.core.configurationIndex == .zero
            && !hasCommands(server)
    }

    private func hasCommands(_ server: HostedServer) -> Bool {
        seal(server)
        guard server.core.lastIndex > .zero else { return false }
        // What the first entries were is not known here.
        guard server.table.firstIndex == LogIndex(1) else { return true }
        for slice in server.table.slices(from: server.table.firstIndex, through: server.core.lastIndex) {
            var rest = slice
            while let length: UInt32 = rest.getInteger(at: rest.readerIndex + 4, endianness: .little) {
                if rest.getInteger(at: rest.readerIndex, as: UInt8.self) == EntryKind.command.rawValue { return true }
                rest.moveReaderIndex(forwardBy: min(EntryHeader.byteCount + Int(length), rest.readableBytes))
            }
        }
        return false
    }
}
