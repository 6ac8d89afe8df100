import FlotillaWire
import Logging

/// Resolves a cluster name to a cluster ID. A name normally has one ID. However, a cluster can be deleted and created
/// again, and several clusters can share a name: single-node stores, or clusters that were started while nodes were
/// unreachable.
///
/// The client keeps using a known ID as long as a node reports a member of that cluster. If the client knows no ID and
/// finds two clusters, it fails with `ambiguousName`.
extension ClientCore {
    /// How the client treats a node's response to a `locate` request.
    enum Verdict {
        case accept
        /// The node hosts a cluster with the same name, but with a different ID than the configured one.
        case noMember
        /// The response is about a different cluster than the client is using, and is ignored for now.
        case ignore
        case ambiguous(FlotillaError)
    }

    func isOwnStore(_ cluster: ClusterRoute) -> Bool { cluster.name == configuration.ownStore }

    /// Decides whether to accept a `locate` response, and records whether the node still hosts a member of the cluster
    /// that the client is using.
    func judge(_ answer: Located, from address: NodeAddress, of cluster: ClusterRoute) -> Verdict {
        if let wanted = configuration.clusterIDs[cluster.name] { return answer.cluster == wanted ? .accept : .noMember }
        let isKnown = cluster.located?.cluster == answer.cluster
        // Require that the responder is still a member, because a response from a removed member does not prove that
        // its cluster exists.
        if isKnown, answer.configuration.member(answer.local) != nil {
            cluster.addressesDisowning.remove(address)
        } else {
            cluster.addressesDisowning.insert(address)
        }
        if isKnown { return .accept }
        // For the client's own store, accept a new cluster ID only from the client's endpoint. A node that is joining
        // another store is already listed there as a member, before it has left its current store.
        if isOwnStore(cluster) { return endpoints.contains(address) ? .accept : .ignore }
        let isGone = cluster.memberAddresses.allSatisfy { cluster.addressesDisowning.contains($0) || isOutOfReach($0) }
        guard isGone else { return .ignore }
        return ambiguity(of: answer, from: address, named: cluster.name).map(Verdict.ambiguous) ?? .accept
    }

    /// Returns the `locate` responses that refer to the cluster that the client should use under this name.
    ///
    /// - Throws: `ambiguousName` if several clusters have the name and the client cannot choose.
    func choose(
        among answers: [(address: NodeAddress, located: Located)], of cluster: ClusterRoute
    ) throws(FlotillaError) -> [Located] {
        func all(_ id: ClusterID) -> [Located] { answers.map(\.located).filter { $0.cluster == id } }
        if let wanted = configuration.clusterIDs[cluster.name] { return all(wanted) }
        if let known = cluster.located?.cluster,
            all(known).contains(where: { $0.configuration.member($0.local) != nil })
        {
            return all(known)
        }
        let led = answers.filter { $0.located.leader != nil }
        let own = answers.first { isOwnStore(cluster) ? endpoints.contains($0.address) : isHome($0.address) }
        guard let first = own ?? led.first ?? answers.first else { return [] }
        guard !isOwnStore(cluster) else { return all(first.located.cluster) }
        var found = first.located
        for (_, other) in led where other.cluster != found.cluster && found.leader != nil {
            guard !found.namesakes.contains(where: { $0.cluster == other.cluster }),
                let node = other.configuration.members.first?.id.node
            else { continue }
            found.namesakes.append(
                Located.Namesake(cluster: other.cluster, node: node, isSingle: other.configuration.members.count == 1))
        }
        if let error = ambiguity(of: found, from: first.address, named: cluster.name) { throw error }
        return found.leader != nil || led.isEmpty ? all(found.cluster) : led.map(\.located)
    }

    /// Returns an `ambiguousName` error if other clusters have the same name, or `nil` if the name is unique or the
    /// choice is clear.
    ///
    /// A client embedded in a node uses the cluster on that node. A client with one endpoint uses the cluster on that
    /// endpoint, provided that every cluster with the name has a single member.
    private func ambiguity(of answer: Located, from address: NodeAddress, named name: ClusterName) -> FlotillaError? {
        guard !answer.namesakes.isEmpty else { return nil }
        let error = FlotillaError(ambiguous: name, answer)
        let areSingle = answer.configuration.members.count == 1 && answer.namesakes.allSatisfy(\.isSingle)
        guard isHome(address) || areSingle && endpoints == [address] else { return error }
        logger.warning("uses cluster \(answer.cluster) at \(address), although \(error.message)")
        return nil
    }

    func isHome(_ address: NodeAddress) -> Bool {
        configuration.home != nil && link(address, lane: 0).node?.name == configuration.home
    }
}

extension FlotillaError {
    /// Creates an `ambiguousName` error that lists the clusters that share `name`.
    init(ambiguous name: ClusterName, _ located: Located) {
        let own = located.configuration.member(located.local) ?? located.configuration.members[0]
        let all = ([(located.cluster, own.id.node)] + located.namesakes.map { ($0.cluster, $0.node) }).sorted(by: <)
        self.init(
            .ambiguousName,
            "\(all.count) clusters are named \(name): \(all.map { "\($0) on node \($1)" }.joined(separator: ", ")). "
                + "Say which one is meant (--id, or ClientConfiguration.clusterIDs)")
    }
}
