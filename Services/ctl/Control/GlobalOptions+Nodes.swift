import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaText
import FlotillaWire

/// Resolves nodes that the user gives by name or by address.
extension GlobalOptions {
    /// Parses the comma-separated lists of an option, which must name a node and have no duplicates. `option` is the
    /// option's name for error messages.
    static func nodes(_ lists: [String], of option: String) throws -> [NodeName]? {
        guard let text = lists.joinedList else { return nil }
        let nodes: [NodeName]
        do { nodes = try text.split(separator: ",").map { try NodeName(String($0)) } } catch {
            throw ValidationError("\(option): \(error)")
        }
        guard !nodes.isEmpty, Set(nodes).count == nodes.count else {
            throw ValidationError("\(option) '\(text)' must list at least one node, without duplicates")
        }
        return nodes
    }

    /// Returns the names of the nodes in a list of names or addresses.
    func nodes(_ lists: [String], of option: String, _ context: ControlContext) async throws -> [NodeName]? {
        guard let given = try Self.nodes(lists, of: option) else { return nil }
        let names = try await names(of: given, context)
        return try Self.nodes([names.map(\.description).joined(separator: ",")], of: option)
    }

    /// Returns the name of a node that is given by name or by address.
    func node(_ text: String, _ context: ControlContext) async throws -> NodeName {
        try await names(of: [NodeName(text)], context)[0]
    }

    /// Like `node(_:_:)`, for an option that may be absent.
    func node(ifGiven text: String?, _ context: ControlContext) async throws -> NodeName? {
        guard let text else { return nil }
        return try await node(text, context)
    }

    /// Parses a member given as `cluster@node`, where the node may be a name or an address.
    func server(_ text: String, _ context: ControlContext) async throws -> ServerID {
        let given = try ServerID(text)
        return try ServerID(name: given.name, node: await node(given.node.description, context))
    }

    /// Replaces each address with the name of the node that the fleet knows there. A node's name that looks like an
    /// address is kept. The address itself is never contacted, since a node of another fleet may listen there.
    private func names(of given: [NodeName], _ context: ControlContext) async throws -> [NodeName] {
        let addresses = given.map { try? NodeAddress($0.description) }
        guard addresses.contains(where: { $0 != nil }) else { return given }
        let known = try await withClient(context) { try await $0.addressesOfNodes() }
        return try zip(given, addresses).map { text, address in
            guard let address, known[text] == nil else { return text }
            let names = known.filter { $0.value.contains(address) }.keys.sorted()
            guard names.count <= 1 else {
                let list = names.map(\.description).joined(separator: ", ")
                throw ControlFailure(
                    ControlFailure.usage, "several nodes have the address \(address); name one: \(list)")
            }
            return names.first ?? text
        }
    }
}

extension FlotillaClient {
    /// Returns the known addresses of each node: the address that this client uses, and the addresses that the nodes
    /// report.
    fileprivate func addressesOfNodes() async throws -> [NodeName: Set<NodeAddress>] {
        async let (reached, shown) = (nodes(), overviews())
        var known: [NodeName: Set<NodeAddress>] = [:]
        for node in try await reached { known[node.name, default: []].insert(node.address) }
        for overview in try await shown.nodes {
            known[overview.node.name, default: []].insert(overview.node.address)
            for peer in overview.peers { known[peer.name, default: []].insert(peer.address) }
        }
        return known
    }
}
