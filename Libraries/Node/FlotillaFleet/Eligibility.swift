import FlotillaWire

/// Decides whether a node may host a new member of a given cluster.
///
/// The healing planner, the leader that adds the member, the hosting node, the command line and the archiver all use
/// this type. Each caller supplies the facts that it knows. An unknown fact never makes a node ineligible.
package struct Eligibility: Sendable {
    /// The known facts about a node that is running on one particular data directory.
    package struct Node: Sendable {
        package var name: NodeName
        /// Whether the fleet expects this node name to run on a different data directory.
        package var isCandidate = false
        package var mark = NodeMark.active
        package var level = FormatLevel.highest
        /// The format level to which the node will soon upgrade automatically.
        package var comingLevel = FormatLevel.original
        /// The supported versions of each state machine on the node, by the state machine's name. Empty on a new
        /// connection, until the node has reported its state machines.
        package var machines: [String: ClosedRange<MachineVersion>]?
        /// Whether the node already hosts a different cluster with the same name.
        package var hasDuplicateName = false
        /// Whether the node currently has no memory or WAL space for more log entries.
        package var isFull = false
        package var freeCapacity = FreeCapacity()
        /// The memory and disk space reserved for members that are still being copied to the node.
        package var reserved = MemberSize.zero

        package init(name: NodeName) { self.name = name }
    }

    /// The reason for adding the member. Each case has all the eligibility requirements of the preceding cases, and
    /// adds more.
    package enum Purpose: Comparable, Sendable {
        /// An `addMember` request, or the repair of a member in the same data directory.
        ///
        /// This case has the fewest requirements, because `Store.join` adds its member to a node that still hosts a
        /// cluster with the same name, and whose data directory the fleet may not have accepted yet.
        case addition
        /// A move, a start or a restore that a client requests.
        case request
        /// An automatic healing step.
        case healing
    }

    package enum Verdict: Equatable, Sendable {
        case fits
        /// The member fits on the node only by using the node's reserve, the capacity that is set aside for small
        /// clusters and new members. Large clusters on the node could then no longer grow.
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
    let size: MemberSize?
    let counted: MemberSize
    private(set) var share: Share

    /// Creates an eligibility check for a member with the given requirements.
    ///
    /// - Parameters:
    ///   - size: The member's size, or `nil` if the member needs no additional memory or disk space.
    ///   - counted: The capacity that the member inherits, because the node's usage already includes a part of the
    ///     member or a member that will be deleted.
    package init(
        for purpose: Purpose, level: FormatLevel = .original, machine: (name: String, version: MachineVersion)? = nil,
        size: MemberSize? = nil, counted: MemberSize = .zero, share: Share = .reserve
    ) {
        self.purpose = purpose
        self.level = level
        self.machine = machine
        self.size = size
        self.counted = counted
        self.share = share
    }

    /// Returns the same requirements for a member that may use a different share of the node's capacity.
    package func limited(to share: Share) -> Eligibility {
        var limited = self
        limited.share = share
        return limited
    }

    package func verdict(on node: Node) -> Verdict {
        if let obstacle = obstacle(inRoster: node) ?? obstacle(inCode: node) { return .refused(obstacle) }
        if node.hasDuplicateName, purpose >= .request { return .refused(.duplicate) }
        let verdict = verdict(onCapacityOf: node)
        return verdict.obstacle == nil && node.isFull && purpose == .healing ? .refused(.full) : verdict
    }

    /// Throws an error that describes the obstacle if the node cannot host the member.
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

    private func verdict(onCapacityOf node: Node) -> Verdict {
        if let resource = shortfall(on: node)?.resource {
            return .refused(share == .optional ? .crowded(resource) : .lacks(resource))
        }
        guard share == .reserve, let resource = limited(to: .ordinary).shortfall(on: node)?.resource else {
            return .fits
        }
        return .usesReserve(resource)
    }
}
