import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A cluster on a connected node that has the same name as a different cluster on this node.
struct DuplicateName {
    /// The other cluster's member on the connected node, or `nil` while the duplicate name is only suspected.
    var holder: ServerSummary?
    /// The time at which both clusters were first seen to be alive.
    var since: Instant?
    /// Whether both clusters were still alive after `confirmationTime`. The delay is needed because a deleted cluster
    /// can briefly survive on a node that was down during the deletion.
    var isConfirmed = false
}

/// Detects different clusters that have the same name, and reports them in the log output and to clients. The clusters
/// are neither merged nor stopped. Duplicates can result from old data, from creating a cluster while nodes
/// were unreachable, or from joining two fleets.
extension Kernel {
    /// The time for which two clusters with the same name must both be alive before the duplicate is reported.
    private static let confirmationTime = Duration.milliseconds(500)

    /// Asks a peer that has come up whether it uses any of this node's cluster names for a different cluster.
    func findDuplicateNamesIfDue(on peer: Peer) {
        guard peer.isUp, let time = peer.fleet.nameSurveyAt, time <= now else { return }
        peer.fleet.nameSurveyAt = nil
        let names = hostedServers.filter { !$0.core.isRemoved && !$0.isHidden }.map(\.creation.clusterName)
        ask(peer, aboutDuplicateNamesOf: names)
    }

    /// Records that `peer` may host a different cluster named `name`, so that the next call to `checkDuplicateNames`
    /// asks the peer.
    func suspectDuplicateName(of name: ClusterName, on peer: Peer) {
        if peer.isUp, peer.fleet.duplicateNames[name] == nil {
            peer.fleet.duplicateNames[name] = DuplicateName()
        }
    }

    /// Asks the peers again about the known and suspected duplicate names, because a duplicate cluster may have been
    /// deleted. Called once per second. On average, each peer is asked about at most one page of names per second.
    func checkDuplicateNames() {
        for peer in peers
        where peer.isUp && !peer.fleet.duplicateNames.isEmpty && peer.fleet.nextDuplicateNameCheck <= now {
            peer.fleet.nextDuplicateNameCheck = now + .seconds(peer.fleet.duplicateNames.count / Limits.clustersPerPage)
            ask(peer, aboutDuplicateNamesOf: peer.fleet.duplicateNames.keys.sorted())
        }
    }

    private func ask(_ peer: Peer, aboutDuplicateNamesOf names: [ClusterName]) {
        var items: [NameInquiry.Item] = []
        for name in names {
            guard let server = ownHolder(of: name) else {
                peer.fleet.duplicateNames[name] = nil
                continue
            }
            let question = PeerMessage.NameQuestion(name: name, cluster: server.creation.clusterID)
            items.append(NameInquiry.Item(question: question, purpose: .duplicate(on: peer)))
        }
        ask([peer], items, includingSelf: false)
    }

    /// Returns this node's running or stopped member of the cluster `name`, unless the member was removed from its
    /// cluster.
    private func ownHolder(of name: ClusterName) -> HostedServer? {
        servers[runningOrStopped: name].flatMap { $0.core.isRemoved ? nil : $0 }
    }

    /// Records the response of `peer` to the question whether it hosts a different cluster named `name`. `holder` is
    /// the peer's member of that cluster, if any.
    func noteDuplicateName(_ holder: ServerSummary?, of name: ClusterName, on peer: Peer) {
        guard let holder, holder.state != .lost, peer.isUp, let own = servers[runningOrStopped: name],
            own.creation.clusterID != holder.cluster
        else { return peer.fleet.duplicateNames[name] = nil }
        guard holder.isAlive, own.isEstablished, own.core.committedEnd == nil else {
            return peer.fleet.duplicateNames[name] = DuplicateName()
        }
        var duplicate =
            peer.fleet.duplicateNames[name].flatMap { $0.holder?.cluster == holder.cluster ? $0 : nil }
            ?? DuplicateName()
        (duplicate.holder, duplicate.since) = (holder, duplicate.since ?? now)
        if !duplicate.isConfirmed, let since = duplicate.since, since + Self.confirmationTime <= now {
            duplicate.isConfirmed = true
            log(
                .duplicateName(
                    own.creation.id, own.creation.clusterID, other: holder.id, holder.cluster,
                    areSingle: own.core.configuration.members.count == 1 && holder.configuration.members.count == 1))
        }
        peer.fleet.duplicateNames[name] = duplicate
    }

    /// Removes the deleted clusters from the records of duplicate names.
    func forgetDuplicateNames(ofDeleted clusters: [ClusterID]) {
        for peer in peers where !peer.fleet.duplicateNames.isEmpty {
            let deleted = Set(clusters)
            peer.fleet.duplicateNames = peer.fleet.duplicateNames.filter {
                $0.value.holder.map { !deleted.contains($0.cluster) } ?? true
            }
        }
    }

    /// Returns the other clusters that are confirmed to have the same name as the cluster of `server`, without
    /// repetitions.
    func duplicateNames(of server: HostedServer) -> [Located.Namesake] {
        var found: [Located.Namesake] = []
        for peer in peers where !peer.fleet.duplicateNames.isEmpty && found.count < Limits.members {
            guard let duplicate = peer.fleet.duplicateNames[server.creation.clusterName], duplicate.isConfirmed,
                let holder = duplicate.holder, holder.cluster != server.creation.clusterID,
                !found.contains(where: { $0.cluster == holder.cluster })
            else { continue }
            found.append(
                Located.Namesake(
                    cluster: holder.cluster, node: holder.node, isSingle: holder.configuration.members.count == 1))
        }
        return found
    }

    /// The number of this node's cluster names that a different cluster also uses. A name is not counted if all
    /// clusters with the name have a single member, because each node may have its own private store.
    var duplicateNameCount: Int {
        Set(peers.flatMap(\.fleet.duplicateNames.keys)).compactMap(ownHolder).count { server in
            let others = duplicateNames(of: server)
            return !others.isEmpty && (server.core.configuration.members.count > 1 || !others.allSatisfy(\.isSingle))
        }
    }
}
