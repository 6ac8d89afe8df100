import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Marks the member whose local query has just timed out as lagging. Local queries go to the leader until that
    /// member has caught up.
    package func avoidLaggingMember() {
        client.eventLoop.execute { [core = client.core, name] in core.value.avoidLaggingMember(of: name) }
    }
}

extension ClientCore {
    fileprivate func avoidLaggingMember(of name: ClusterName) {
        let cluster = cluster(name)
        guard cluster.laggingMember == nil, let member = cluster.timedOutMember else { return }
        cluster.laggingMember = member
        checkLater(member, of: cluster)
    }

    /// Returns the member to which operations of the given kind are sent, or `nil` if that member is not known.
    func target(of kind: OperationKind, in cluster: ClusterRoute) -> Target? {
        kind != .localQuery || cluster.laggingMember != nil && isUsable(cluster.leader) ? cluster.leader : cluster.local
    }

    /// Asks a lagging member every second whether it has applied the latest log index that the client has seen. Clears
    /// `laggingMember` unless the request times out.
    private func checkLater(_ member: Target, of cluster: ClusterRoute) {
        eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) { [self] in
            guard cluster.laggingMember == member else { return }
            let entry = AppliedEntry(index: cluster.answeredIndex)
            let request = ClientRequest.awaitApplied(member.uid, entry, timeoutMilliseconds: 200)
            send(request, to: member.address, node: member.id?.node, deadline: .now() + Self.openingTime) {
                [self] result in
                if case .failure(let error) = result, error.code == .timeout { return checkLater(member, of: cluster) }
                if cluster.laggingMember == member { cluster.laggingMember = nil }
            }
        }
    }
}
