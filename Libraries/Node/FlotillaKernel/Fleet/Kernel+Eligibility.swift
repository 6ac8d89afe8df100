import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Collects the facts from which `Eligibility` decides whether a node may host a new member.
extension Kernel {
    /// Returns the requirements that a node must meet to host a new member of the cluster of `leader`. The catalogue
    /// requires only a format level, because it is small and every node has its state machine.
    func eligibility(for purpose: Eligibility.Purpose, in leader: HostedServer) -> Eligibility {
        let level = leader.core.configuration.formatLevel
        guard !leader.isCatalogue else { return Eligibility(for: purpose, level: level) }
        return Eligibility(
            for: purpose, level: level, machine: (leader.creation.machine, leader.machineVersion),
            size: engine.size(of: leader))
    }

    /// Returns what this node knows about the node `id`, for an eligibility check. For a node that is down, only the
    /// information in the roster is available.
    func facts(about id: NodeID, named name: NodeName, for cluster: ClusterName? = nil) -> Eligibility.Node {
        var node = Eligibility.Node(name: name)
        let row = roster[id]
        node.isCandidate = isCandidate(id)
        node.mark = row?.mark ?? .active
        node.level = row?.level ?? .original
        // Evaluate `fleetLevel`, which scans the whole roster, only for this node and for nodes with a lower format
        // level. Any other node already has a sufficient level, because no local cluster has a higher level than this
        // node.
        if row?.zone != nil, id == identity.id || FormatRules(node.level).needsUpgrade(to: ownRow.level) {
            node.comingLevel = fleetLevel
        }
        if id == identity.id {
            (node.freeCapacity, node.reserved, node.isFull) = (
                engine.freeCapacity, reservations.outstanding, engine.isFull
            )
        } else if let peer = peersByID[id], peer.isUp {
            (node.freeCapacity, node.machines, node.isFull) = (peer.freeCapacity, peer.fleet.machines, peer.isFull)
            node.hasDuplicateName = cluster.flatMap { peer.fleet.duplicateNames[$0]?.holder } != nil
        }
        return node
    }

    /// Throws unless this node may host the new member that `request` describes.
    ///
    /// - Returns: the memory and disk space that must be reserved for the member.
    func admit(_ request: PeerMessage.StartServer) throws(FlotillaError) -> MemberSize {
        updateOwnCapacity()
        var own = facts(about: identity.id, named: identity.name)
        guard !request.name.isCatalogue else {
            // Accept a catalogue member even on a node that is being decommissioned, because that node may have to
            // coordinate the creation of a new catalogue.
            own.mark = .active
            try Eligibility(for: .addition, level: request.initial.formatLevel).check(own)
            return .zero
        }
        // Require only the additional capacity, because the new member inherits the capacity of a corrupted or removed
        // member that it replaces.
        let wanted = request.joining?.size ?? .zero
        let old = servers[request.cluster]
        let isRepair = old.map(engine.awaitsReplacement) ?? engine.hasAnything(of: request.cluster)
        let share: Eligibility.Share =
            request.joining.map { $0.isOptional ? .optional : $0.mayUseReserve ? .reserve : .ordinary } ?? .reserve
        try Eligibility(
            for: .addition, level: request.initial.formatLevel,
            size: isRepair ? .zero : wanted - (old.map(engine.size) ?? .zero),
            share: share
        ).check(own)
        return wanted
    }

    /// Updates the memory and disk space reserved for new members that are catching up. A reservation is released when
    /// the member has applied the entry that added it, or has lost its leader.
    func updateReservations() {
        var reservations = self.reservations
        reservations.update(at: now) { uid in
            guard let server = servers[uid], !server.core.isRemoved, server.failure == nil,
                server.core.committedConfiguration.member(uid) == nil
                    || server.applied < server.core.committedConfigurationIndex
            else { return nil }
            return (engine.size(of: server), hasLeader: server.core.leader != nil)
        }
        self.reservations = reservations
    }

    func updateCapacity() {
        updateReservations()
        updateOwnCapacity()
        engine.updateGrowthGate()
    }

    /// Lets the engine estimate its free memory and disk space, with the parts that the kernel can release.
    func updateOwnCapacity() {
        discarded.update(isNeeded: engine.needsDiscardedSpace, at: now)
        engine.estimateCapacity(provisionalBytes: provisionalBytes, reclaimableBytes: discarded.reclaimableBytes)
    }
}
