import FlotillaWire

/// Dispatches the client requests that concern the whole fleet, such as finding a cluster by name or changing the state
/// of a node.
extension Kernel {
    func receive(_ request: FleetRequest, correlation: UInt64, on link: Link) {
        let ticket = engine.ticket(correlation, on: link)
        switch request {
        case .findCluster(let name, let size): findCluster(name, size: min(Int(size), Limits.members), ticket)
        case .listServers(let name): list(for: ticket) { .fleet(.servers($0.servers(after: name))) }
        case .inspectCluster(let name, let cluster):
            let isDeleted = cluster.map { deletions.end(of: $0) != nil } ?? false
            var page = ServerPage(servers: servers(named: name), isDeleted: isDeleted)
            page.isFromCandidate = isCandidate(identity.id)
            engine.respond(.fleet(.servers(page)), to: ticket)
        case .listChanges(let number):
            // Numbers from another connection may belong to an earlier run of this node.
            let known = link.holdsRenewedAt == nil ? nil : number
            engine.renewLogHolds(of: link)
            list(for: ticket) { .fleet(.changes($0.changes(after: known))) }
        case .readRoster: list(for: ticket) { .fleet(.roster($0.roster)) }
        case .markNode(let node, let mark, let count): markNode(node, mark, count: count, ticket)
        case .drainNode(let isDrained):
            setDrained(isDrained)
            engine.respond(.done, to: ticket)
        case .controlServer(let name, let uid, let action, let timeout):
            control(name, only: uid, action, engine.ticket(correlation, on: link, timeout: timeout))
        case .approveFormatLevel(let level): approve(level, ticket)
        }
    }
}
