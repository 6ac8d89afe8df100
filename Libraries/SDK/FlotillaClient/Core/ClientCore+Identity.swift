import FlotillaWire
import Logging

/// Which cluster a name stands for. Normally there is one. But a cluster may be deleted and started again, and several may
/// have one name: stores of single nodes, or clusters that were started while nodes were silent.
///
/// The client keeps the identity that it has found while a node answers for it. If it has none and finds two, it fails.
extension ClientCore {
    /// What the client does with the answer of a node to the question where a cluster is.
    enum Verdict {
        case accept
        /// The node has another cluster than the one that is meant.
        case noMember
        /// The answer does not count at the moment.
        case ignore
        case ambiguous(FlotillaError)
    }

    func isOwnStore(_ cluster: ClusterRoute) -> Bool { cluster.name == configuration.ownStore }

    /// Judges an answer, and notes whether the node still answers for the known cluster.
    func judge(_ answer: Located, from address: NodeAddress, of cluster: ClusterRoute) -> Verdict {
        if let wanted = configuration.clusterIDs[cluster.name] { return answer.cluster == wanted ? .accept : .noMember }
        let isKnown = cluster.located?.cluster == answer.cluster
        // What a removed server says does not show that its cluster still exists.
        if isKnown, answer.configuration.member(answer.local) != nil {
            cluster.addressesDisowning.remove(address)
        } else {
            cluster.addressesDisowning.insert(address)
        }
        if isKnown { return .accept }
        // A node that is joining another store already counts as a member there.
        if isOwnStore(cluster) { return endpoints.contains(address) ? .accept : .ignore }
        let isGone = cluster.memberAddresses.allSatisfy { cluster.addressesDisowning.contains($0) || isOutOfReach($0) }
        guard isGone else { return .ignore }
        return ambiguity(of: answer, from: address, named: cluster.name).map(Verdict.ambiguous) ?? .accept
    }

    /// Chooses the answers that are about the cluster which is meant.
    ///
    /// - Throws: `ambiguousName` if that can't be told.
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

    /// The error for a cluster that has namesakes; `nil` if it has none, or if it is clear which one is meant.
    ///
    /// A client in the process of a node means the cluster on that node. A client with one endpoint means the cluster
    /// there, if each cluster of the name belongs to a single node.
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
    /// The error for a name that several clusters have.
    init(ambiguous name: ClusterName, _ located: Located) {
        let own = located.configuration.member(located.local) ?? located.configuration.members[0]
        let all = ([(located.cluster, own.id.node)] + located.namesakes.map { ($0.cluster, $0.node) }).sorted(by: <)
        self.init(
            .ambiguousName,
            "\(all.count) clusters are named \(name): \(all.map { "\($0) on node \($1)" }.joined(separator: ", ")). "
                + "Say which one is meant (--id, or ClientConfiguration.clusterIDs)")
    }
}
