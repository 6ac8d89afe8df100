import FlotillaWire

/// The admission check for memory and disk space. Restores, moves, repairs and new members all use this check.
extension Eligibility {
    /// How much of a node's capacity a new member may use.
    package enum Share: Equatable, Sendable {
        /// A part of the node's reserve too, because redundancy matters more than the growth of other clusters.
        case reserve
        /// Only so much that large clusters on the node can still grow.
        case ordinary
        /// Like `ordinary`, but a small cluster may use the reserve, as its writes may.
        case restore
        /// At most 80% of the space for data, so that a move that is only an improvement leaves space for growth.
        case optional
    }

    /// The capacity that a node lacks for a member.
    package struct Shortfall: Equatable, Sendable {
        package let resource: Resource
        package let bytes: Int

        package init(resource: Resource, bytes: Int) { (self.resource, self.bytes) = (resource, bytes) }

        package func error(on node: NodeName) -> FlotillaError {
            let mebibytes = (bytes + (1 << 20) - 1) >> 20
            let name = resource == .memory ? "memory (memory-max-bytes)" : "disk space"
            return FlotillaError(.noRoom, "node \(node) lacks at least \(mebibytes) MiB of \(name)")
        }
    }

    /// Returns the capacity that a node lacks for the member, or `nil` if the member fits.
    package func shortfall(on node: Node) -> Shortfall? {
        guard let size else { return nil }
        if let memory = node.freeCapacity.memory, size.memoryBytes > 0 || share != .restore {
            // Even an empty member needs some memory.
            let needed = max(1, size.memoryBytes + node.reserved.memoryBytes) - counted.memoryBytes
            let lacking = needed - availableBytes(in: memory, for: size.memoryBytes)
            if lacking > 0 { return Shortfall(resource: .memory, bytes: lacking) }
        }
        guard let disk = node.freeCapacity.disk, size.diskBytes > 0 || share == .ordinary || share == .optional
        else {
            return nil
        }
        // Also count the size of the member's next snapshot, because the node may have to set aside disk space for
        // writing that snapshot.
        let growth = size - counted
        let snapshotBytes = share == .reserve ? 0 : min(growth.memoryBytes, growth.diskBytes)
        let needed = size.diskBytes + snapshotBytes + node.reserved.diskBytes - counted.diskBytes
        let lacking = needed - availableBytes(in: disk, for: size.diskBytes)
        return lacking > 0 ? Shortfall(resource: .disk, bytes: lacking) : nil
    }

    /// Returns how many bytes of memory or disk space a node may allocate for a member of size `memberBytes`. The
    /// result is negative if the node already exceeds the member's share.
    package func availableBytes(in space: FreeCapacity.Space, for memberBytes: Int) -> Int {
        // A node reports a shortage when less than eight times `smallBytes` remains free.
        let ordinary = space.freeBytes - 8 * space.smallBytes
        let isSmall = memberBytes <= space.smallBytes
        switch share {
        // A large member may use half of the reserve, so that a fleet at its capacity limit can still replace a node.
        case .reserve: return isSmall ? space.bytesWithReserve : space.freeBytes / 2 + space.bytesWithReserve / 2
        case .ordinary: return ordinary
        case .restore: return isSmall ? space.bytesWithReserve : ordinary
        case .optional: return min(ordinary, space.freeBytes - (space.usedBytes + space.freeBytes) / 5)
        }
    }
}
