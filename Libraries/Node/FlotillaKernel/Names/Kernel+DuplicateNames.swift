import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Another cluster with the name of one that has a server here, as a connected node has it.
struct Namesake {
    /// Its server; `nil` while it is only suspected.
    var holder: ServerSummary?
    /// When both were first seen alive.
    var since: Instant?
    /// Whether both are still alive a moment later. A deleted cluster may outlast its end for a moment on a node that was
    /// down.
    var isConfirmed = false
}

/// Clusters that have the same name: from an earlier release, from a start while nodes were silent, or from two fleets that
/// were joined. They are reported to the log and to clients. Nothing is merged or stopped.
extension Kernel {
    /// How long both must be seen before they are reported.
    private static let confirmationTime = Duration.milliseconds(500)

    /// Asks a node that has just come up about all names that this one holds.
    func findNamesakes(on peer: Peer) {
        let names = hostedServers.filter { !$0.core.isRemoved }.map(\.creation.clusterName)
        if peer.features.answersNameInquiries { ask(peer, aboutNamesakesOf: names) }
    }

    /// Has a name checked with the next round.
    func suspectNamesake(of name: ClusterName, on peer: Peer) {
        if peer.isUp, peer.features.answersNameInquiries, peer.namesakes[name] == nil {
            peer.namesakes[name] = Namesake()
        }
    }

    /// Asks again about the namesakes that are known or suspected: they may be gone. Called once a second; a node is asked
    /// about a page of names a second.
    func checkNamesakes() {
        for peer in peers where !peer.namesakes.isEmpty && peer.nextNamesakeCheck <= now {
            peer.nextNamesakeCheck = now + .seconds(peer.namesakes.count / Limits.clustersPerPage)
            ask(peer, aboutNamesakesOf: peer.namesakes.keys.sorted())
        }
    }

    private func ask(_ peer: Peer, aboutNamesakesOf names: [ClusterName]) {
        let own = ownHolders
        var items: [NameInquiry.Item] = []
        for name in names {
            guard let server = own(name) else {
                peer.namesakes[name] = nil
                continue
            }
            let question = PeerMessage.NameQuestion(name: name, cluster: server.creation.clusterID)
            items.append(NameInquiry.Item(question: question, purpose: .duplicate(on: peer)))
        }
        ask([peer], items, includingSelf: false)
    }

    /// Finds the server that holds a name here, running or stopped.
    private var ownHolders: (ClusterName) -> HostedServer? {
        let idle = Dictionary(stopped.all.map { ($0.creation.clusterName, $0) }) { first, _ in first }
        return { name in (self.servers[name] ?? idle[name]).flatMap { $0.core.isRemoved ? nil : $0 } }
    }

    /// A node has answered whether it holds a name for another cluster than this node does.
    func noteNamesake(_ holder: ServerSummary?, of name: ClusterName, on peer: Peer) {
        guard let holder, holder.state != .lost, peer.isUp, let own = servers[name] ?? stopped[name],
            own.creation.clusterID != holder.cluster
        else { return peer.namesakes[name] = nil }
        guard holder.isAlive, own.isEstablished, own.core.committedEnd == nil else {
            return peer.namesakes[name] = Namesake()
        }
        var namesake = peer.namesakes[name].flatMap { $0.holder?.cluster == holder.cluster ? $0 : nil } ?? Namesake()
        (namesake.holder, namesake.since) = (holder, namesake.since ?? now)
        if !namesake.isConfirmed, let since = namesake.since, since + Self.confirmationTime <= now {
            namesake.isConfirmed = true
            output.events.append(
                .duplicateName(
                    own.creation.id, own.creation.clusterID, other: holder.id, holder.cluster,
                    areSingle: own.core.configuration.members.count == 1 && holder.configuration.members.count == 1))
        }
        peer.namesakes[name] = namesake
    }

    /// Drops the namesakes that were deleted.
    func forgetNamesakes(ofDeleted clusters: [ClusterID]) {
        for peer in peers where !peer.namesakes.isEmpty {
            let deleted = Set(clusters)
            peer.namesakes = peer.namesakes.filter { $0.value.holder.map { !deleted.contains($0.cluster) } ?? true }
        }
    }

    /// The other clusters that have the name of a server's, each once.
    func namesakes(of server: HostedServer) -> [Located.Namesake] {
        var found: [Located.Namesake] = []
        for peer in peers where !peer.namesakes.isEmpty && found.count < Limits.members {
            guard let namesake = peer.namesakes[server.creation.clusterName], namesake.isConfirmed,
                let holder = namesake.holder, holder.cluster != server.creation.clusterID,
                !found.contains(where: { $0.cluster == holder.cluster })
            else { continue }
            found.append(
                Located.Namesake(
                    cluster: holder.cluster, node: holder.node, isSingle: holder.configuration.members.count == 1))
        }
        return found
    }

    /// How many names of this node's servers another cluster has too. Clusters that all have one member don't count: each
    /// node may have a store of its own.
    var duplicateNames: Int {
        let own = ownHolders
        return Set(peers.flatMap(\.namesakes.keys)).compactMap(own).count { server in
            let others = namesakes(of: server)
            return !others.isEmpty && (server.core.configuration.members.count > 1 || !others.allSatisfy(\.isSingle))
        }
    }
}
