import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Serves the client requests that start a single member of a new cluster.
extension Kernel {
    /// Starts this node's member of a new cluster whose other members are started by separate requests to their own
    /// nodes.
    func start(_ request: ClientRequest.StartServer, _ ticket: RequestTicket) {
        do throws(FlotillaError) {
            if let own = request.members.first(where: { $0.node == identity.name }), let server = servers[own.uid],
                server.fleet.isStartedByOthers, server.creation.clusterID == request.cluster,
                server.creation.initial.members.map(\.uid) == request.members.map(\.uid)
            {
                // Another member's node has already started the requested member here, so report success once its
                // creation is durable.
                server.fleet.isStartedByOthers = false
                guard durableStarts[server.uid] != nil else { return engine.respond(.done, to: ticket) }
                durableStarts[server.uid]?.append(ticket)
                return
            }
            let server = try createServer(try plan(request))
            setStartMode(.named, of: server)
            guard durableStarts[server.uid] != nil else { return engine.respond(.done, to: ticket) }
            durableStarts[server.uid]?.append(ticket)
        } catch {
            engine.respond(.error(error), to: ticket)
        }
    }

    private func plan(_ request: ClientRequest.StartServer) throws(FlotillaError) -> PeerMessage.StartServer {
        let uids = request.members.map(\.uid)
        guard request.cluster != .none, Set(uids).count == uids.count, !uids.contains(.none),
            Set(request.members.map(\.node)).count == uids.count
        else {
            throw FlotillaError(
                .invalidArgument, "a cluster needs a cluster ID, and members with different IDs on different nodes")
        }
        guard let own = request.members.first(where: { $0.node == identity.name }) else {
            throw FlotillaError(.unknownMember, "node \(identity.name) is not in the member list of \(request.name)")
        }
        if servers[own.uid] != nil {
            throw FlotillaError(.alreadyStarted, "member \(own.uid) is already running on node \(identity.name)")
        }
        if servers[stopped: own.uid] != nil || wasHosted(own.uid) {
            throw FlotillaError(.notNew, "member \(own.uid) was on node \(identity.name) before")
        }
        try checkOwnDisk()
        var members: [Member] = []
        for member in request.members {
            let (id, address) = try findNode(member.node)
            members.append(
                Member(
                    id: ServerID(cluster: request.name, node: member.node), uid: member.uid, nodeID: id,
                    address: address))
        }
        return PeerMessage.StartServer(
            cluster: request.cluster, name: request.name, machine: request.machine,
            machineConfiguration: request.machineConfiguration, initial: firstConfiguration(of: members))
    }
}
