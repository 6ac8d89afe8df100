import FlotillaWire
import NIOCore

/// Frees links that lead to another node than the client wants. A host name may resolve to an old IP address that now
/// belongs to another node, and only a new connection attempt resolves the name again.
extension ClientCore {
    /// Puts a new connection into use on its link, unless the client wants another node at the link's address.
    func assign(_ connection: NodeConnection, to node: Hello.Node, for link: NodeLink) {
        guard let wanted = nodeName(at: link.key.address) ?? missedNode(of: link), isWrong(node, link, wanted) else {
            return use(connection, to: node, for: link)
        }
        free(link, of: connection, to: node, wanted: wanted)
    }

    /// Frees the links that lead to another node than the node `name`, which advertises `address`.
    func checkLinks(to name: NodeName, at address: NodeAddress) {
        for link in links where link.key.address == address || link.firstName == name && missedNode(of: link) == name {
            guard let connection = link.connection, let node = connection.node, isWrong(node, link, name) else {
                continue
            }
            free(link, of: connection, to: node, wanted: name)
        }
    }

    /// A node that advertises the link's address is the right node, whatever the client has learned earlier.
    private func isWrong(_ found: Hello.Node, _ link: NodeLink, _ wanted: NodeName) -> Bool {
        found.name != wanted && found.address != link.key.address
    }

    /// Returns the node to which an endpoint led at first, if that node is still in the fleet and is not connected. The
    /// endpoint may be the client's only way to that node. A single endpoint may be a load balancer, and is ignored.
    private func missedNode(of link: NodeLink) -> NodeName? {
        guard endpoints.count > 1, endpoints.contains(link.key.address), let name = link.firstName,
            knownNodes[name] != nil
        else { return nil }
        return links.contains { $0.key.lane == link.key.lane && $0.node?.name == name } ? nil : name
    }

    /// Makes a link reconnect after its backoff. The connection is closed, unless it is the client's only connection to
    /// `node`. It then moves to the link of that node, whose advertised address may be unreachable from this client.
    private func free(_ link: NodeLink, of connection: NodeConnection, to node: Hello.Node, wanted: NodeName) {
        let error = FlotillaError(.unreachable, "node \(node.name) is at the address of node \(wanted)")
        guard !links.contains(where: { $0 !== link && $0.key.lane == link.key.lane && $0.node?.id == node.id }) else {
            return connection.close(error)
        }
        let own = self.link(at: LinkKey(address: node.address, lane: link.key.lane))
        guard own.connection == nil else { return connection.close(error) }
        (link.lastError, link.failedAt) = (error, .now())
        reconnectLater(link)
        own.take(connection)
        use(connection, to: node, for: own)
        for pending in exchange(&link.waiting, with: []) { pending.complete(.failure(error)) }
    }
}
