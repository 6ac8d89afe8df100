import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Collects the facts from which `Eligibility` decides whether a node may take a member.
extension Kernel {
    /// What a new member of a leader's cluster requires. Every node can run the catalogue, which is always small.
    func eligibility(for purpose: Eligibility.Purpose, in leader: HostedServer) -> Eligibility {
        let level = leader.core.configuration.formatLevel
        guard !leader.isCatalogue else { return Eligibility(for: purpose, level: level) }
        return Eligibility(
            for: purpose, level: level, machine: (leader.creation.machine, leader.machineVersion),
            size: size(of: leader))
    }

    func size(of server: HostedServer) -> MemberSize {
        MemberSize(memoryBytes: stateBytes(of: server), diskBytes: server.liveBytes)
    }

    /// What this node knows about a disk. Of a node that is down, it knows only the row in the roster.
    func facts(about id: NodeID, named name: NodeName, for cluster: ClusterName? = nil) -> Eligibility.Node {
        var node = Eligibility.Node(name: name)
        let row = roster[id]
        node.isCandidate = isCandidate(id)
        node.mark = row?.mark ?? .active
        node.level = row?.level ?? .original
        // `fleetLevel` reads the whole roster. No cluster here has a higher level than this node.
        if row?.zone != nil, id == identity.id || FormatRules(node.level).needsUpgrade(to: ownRow.level) {
            node.comingLevel = fleetLevel
        }
        if id == identity.id {
            (node.freeCapacity, node.reserved, node.isFull) = (
                capacity.estimator.free, capacity.reservations.outstanding, isFull
            )
        } else if let peer = peersByID[id], peer.isUp {
            (node.freeCapacity, node.machines, node.isFull) = (peer.freeCapacity, peer.machines, peer.isFull)
            node.hasNamesake = cluster.flatMap { peer.namesakes[$0]?.holder } != nil
        }
        return node
    }

    /// Throws unless this node may host a new server.
    ///
    /// - Returns: the capacity that must be reserved for the server.
    func admit(_ request: PeerMessage.StartServer) throws(FlotillaError) -> MemberSize {
        updateOwnCapacity()
        var own = facts(about: identity.id, named: identity.name)
        guard !request.name.isCatalogue else {
            // A leaving node may have to coordinate a census.
            own.mark = .active
            try Eligibility(for: .addition, level: request.initial.formatLevel).check(own)
            return .zero
        }
        // The new server inherits the capacity of a damaged or removed server that it replaces.
        let wanted = request.joining?.size ?? .zero
        let old = servers[request.cluster]
        let isRepair = old.map(awaitsReplacement) ?? hasAnything(of: request.cluster)
        try Eligibility(
            for: .addition, level: request.initial.formatLevel,
            size: isRepair ? .zero : wanted - (old.map(size) ?? .zero),
            mayUseReserve: request.joining?.mayUseReserve ?? true
        ).check(own)
        return wanted
    }

    /// A reservation ends when the member has applied the entry that added it, or when the member has lost its leader.
    func updateReservations() {
        var reservations = capacity.reservations
        reservations.update(at: now) { uid in
            guard let server = servers[uid], !server.core.isRemoved, server.failure == nil,
                server.core.committedConfiguration.member(uid) == nil
                    || server.applied < server.core.committedConfigurationIndex
            else { return nil }
            return (size(of: server), hasLeader: server.core.leader != nil)
        }
        capacity.reservations = reservations
    }
}
