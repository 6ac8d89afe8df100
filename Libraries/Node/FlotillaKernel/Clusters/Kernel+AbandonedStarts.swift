import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Abandons the creation of a cluster that cannot reach a majority, or whose name belongs to another cluster.
extension Kernel {
    /// Abandons the creation of the cluster of `server`: deletes the member, notifies the other members' nodes, and
    /// sends `error` to the waiting clients.
    func giveUp(_ server: HostedServer, _ error: FlotillaError) {
        delete(server, isGivenUp: true)
        announceGivenUp(server.creation.clusterID, server.creation.initial.members, error)
    }

    /// Abandons a cluster start that this node coordinates. The local member is kept if it has taken part in an
    /// election or holds data, because the cluster may still form.
    func abandon(_ start: ClusterStart, _ error: FlotillaError) {
        if let server = servers[start.request.cluster], mayBeGivenUp(server), server.core.term == .zero {
            delete(server, isGivenUp: true)
        }
        announceGivenUp(start.request.cluster, start.members, error)
    }

    private func announceGivenUp(_ cluster: ClusterID, _ members: [Member], _ error: FlotillaError) {
        for member in members {
            // Look up a stand-in (a placeholder node ID) by name, because the real node may host a member of another
            // attempt.
            let peer =
                member.nodeID.isPlaceholder
                ? peers.first { $0.name == member.id.node && $0.isUp } : peersByID[member.nodeID]
            if let peer { engine.send(.deleteServer(cluster), to: peer) }
        }
        for ticket in starts.removeValue(forKey: cluster)?.tickets ?? [] { engine.respond(.error(error), to: ticket) }
    }

    /// Handles the message that `peer` has abandoned the creation of `cluster`.
    ///
    /// The local member is deleted too, unless a client is waiting for the start on this node or the member has taken
    /// part in an election, whose winner may depend on its vote. In those cases the member is kept until so many
    /// members have abandoned the start that no majority remains.
    func startWasGivenUp(_ cluster: ClusterID, by peer: Peer) {
        // For a catalogue other than the current one, the message means that the census that was creating it has
        // failed.
        if let server = servers[cluster], server.isCatalogue, server !== catalogueServer { return delete(server) }
        guard let node = peer.id, let server = servers[cluster], mayBeGivenUp(server) else { return }
        server.fleet.nameCheck = server.fleet.nameCheck ?? NameCheck()
        server.fleet.nameCheck?.givenUp.insert(node)
        let members = server.creation.initial.members
        let left = members.count { server.fleet.nameCheck?.givenUp.contains($0.nodeID) != true }
        if 2 * left <= members.count {
            let reason = "a majority of \(server.creation.clusterName) has abandoned the cluster's creation"
            giveUp(server, FlotillaError(.clusterNotFormed, reason))
        } else if starts[cluster] == nil, server.core.term == .zero {
            delete(server, isGivenUp: true)
        }
    }

    /// Returns whether `server` can be deleted without breaking a promise to a client, because its log has no committed
    /// entry, no command and no membership change.
    private func mayBeGivenUp(_ server: HostedServer) -> Bool {
        server.core.commitIndex == .zero && server.core.hasBeenMember && server.core.configurationIndex == .zero
            && !hasCommands(server)
    }

    private func hasCommands(_ server: HostedServer) -> Bool {
        engine.seal(server)
        guard server.core.lastIndex > .zero else { return false }
        // The first entries are no longer in memory, so assume that they include commands.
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
