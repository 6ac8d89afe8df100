import FlotillaWire

/// Decides whether a node may take a new member of one cluster.
///
/// The planner, the leader that adds the member, the node that hosts it and the command line all ask this type. Each passes
/// the facts that it knows, and an unknown fact is no obstacle.
package struct Eligibility: Sendable {
    /// What is known about one disk of a node.
    package struct Node: Sendable {
        package var name: NodeName
        /// Whether the fleet expects another disk under this name.
        package var isCandidate = false
        package var mark = NodeMark.active
        package var level = FormatLevel.highest
        /// The format level that the node is about to reach without an operator.
        package var comingLevel = FormatLevel.original
        /// The versions of its state machines. The table is empty until a new connection has delivered it.
        package var machines: [String: ClosedRange<MachineVersion>]?
        /// Whether it hosts another cluster of the same name.
        package var hasNamesake = false
        /// Whether it can store no more log entries at the moment.
        package var isFull = false
        package var freeCapacity = FreeCapacity()
        /// What members that are still being copied to the node will add.
        package var reserved = MemberSize.zero

        package init(name: NodeName) { self.name = name }
    }

    /// Who wants the member. Each purpose has all the requirements of the purposes before it.
    package enum Purpose: Comparable, Sendable {
        /// `addMember`, or a repair on the same disk. `Store.join` adds its member to a node that still hosts a namesake, and
        /// that may run on a candidate disk.
        case addition
        /// A move, a start or a restore that a client requests.
        case request
        /// An automatic healing step.
        case healing
    }

    package enum Verdict: Equatable, Sendable {
        case fits
        /// The member fits, but large clusters on the node could no longer grow.
        case usesReserve(Resource)
        case refused(Obstacle)

        package var obstacle: Obstacle? { if case .refused(let obstacle) = self { obstacle } else { nil } }

        package func allowingReserve(_ isAllowed: Bool) -> Verdict {
            if case .usesReserve(let resource) = self, !isAllowed { .refused(.lacks(resource)) } else { self }
        }
    }

    package enum Resource: Sendable { case memory, disk }

    private let purpose: Purpose
    private let level: FormatLevel
    private let machine: (name: String, version: MachineVersion)?
    private let size: MemberSize?
    private let mayUseReserve: Bool

    /// - Parameter size: `nil` if the member needs no further memory or disk space.
    package init(
        for purpose: Purpose, level: FormatLevel = .original, machine: (name: String, version: MachineVersion)? = nil,
        size: MemberSize? = nil, mayUseReserve: Bool = true
    ) {
        self.purpose = purpose
        self.level = level
        self.machine = machine
        self.size = size
        self.mayUseReserve = mayUseReserve
    }

    package func verdict(on node: Node) -> Verdict {
        if let obstacle = obstacle(inRoster: node) ?? obstacle(inCode: node) { return .refused(obstacle) }
        if node.hasNamesake, purpose >= .request { return .refused(.namesake) }
        let verdict = size.map { self.verdict(for: $0, on: node).allowingReserve(mayUseReserve) } ?? .fits
        return verdict.obstacle == nil && node.isFull && purpose == .healing ? .refused(.full) : verdict
    }

    /// Throws unless the node may take the member.
    package func check(_ node: Node) throws(FlotillaError) {
        if let obstacle = verdict(on: node).obstacle { throw obstacle.error(on: node.name) }
    }

    private func obstacle(inRoster node: Node) -> Obstacle? {
        if node.isCandidate, purpose >= .request { return .candidate }
        if node.mark != .active { return .marked(node.mark) }
        guard node.level < level else { return nil }
        return node.comingLevel < level ? .lacksLevel(level) : .awaitsLevel(level)
    }

    private func obstacle(inCode node: Node) -> Obstacle? {
        guard let (name, version) = machine, let machines = node.machines else { return nil }
        if let highest = machines[name]?.upperBound, highest < version {
            return .oldMachine(name, needed: version, highest: highest)
        }
        if machines.isEmpty { return purpose == .healing ? .awaitsMachine(name) : nil }
        return machines[name]?.contains(version) == true || purpose == .addition ? nil : .lacksMachine(name, version)
    }

    private func verdict(for size: MemberSize, on node: Node) -> Verdict {
        let (memory, disk, total) = (node.freeCapacity.memory, node.freeCapacity.disk, size + node.reserved)
        // Even an empty member needs some memory.
        if let memory, max(1, total.memoryBytes) > memory.limit(for: size.memoryBytes) {
            return .refused(.lacks(.memory))
        }
        if let disk, size.diskBytes > 0, total.diskBytes > disk.limit(for: size.diskBytes) {
            return .refused(.lacks(.disk))
        }
        if memory?.canSpare(total.memoryBytes) == false { return .usesReserve(.memory) }
        // The disk reserve may grow by the size of the member's next snapshot.
        let snapshotBytes = min(size.memoryBytes, size.diskBytes)
        return disk?.canSpare(total.diskBytes + snapshotBytes) == false ? .usesReserve(.disk) : .fits
    }
}

extension FreeCapacity.Space {
    /// Large members may use half of the reserve, so that a full fleet can replace a node. The rest is for small clusters.
    fileprivate func limit(for memberBytes: Int) -> Int {
        memberBytes <= smallBytes ? bytesWithReserve : freeBytes / 2 + bytesWithReserve / 2
    }

    /// A node reports a shortage when it has less left than the size of eight small clusters.
    fileprivate func canSpare(_ bytes: Int) -> Bool { bytes <= freeBytes && (freeBytes - bytes) / 8 >= smallBytes }
}
