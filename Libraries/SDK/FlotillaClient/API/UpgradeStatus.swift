import FlotillaWire

/// The progress of a fleet's rolling upgrade, as reported by the nodes.
///
/// Call `FlotillaClient.upgradeStatus(timeout:)` to get the current status:
///
/// ```swift
/// let status = try await client.upgradeStatus()
/// if status.isWhole, status.outdated.isEmpty {
///     try await client.finishUpgrade()
/// }
/// ```
public struct UpgradeStatus: Sendable {
    /// A node that responded, and the versions that the node supports.
    public struct Node: Sendable {
        /// The name of the node.
        public var name: NodeName
        /// The address at which the client reached the node.
        public var address: NodeAddress
        /// The node's release and state machine versions.
        public var versions: NodeVersions

        /// Creates a value from a node's name, address and reported versions.
        public init(name: NodeName, address: NodeAddress, versions: NodeVersions) {
            self.name = name
            self.address = address
            self.versions = versions
        }
    }

    /// The upgrade status of a state machine that is registered on at least one node.
    public struct Machine: Sendable {
        /// The name under which the state machine is registered.
        public var name: String
        /// The highest version that is supported by every responding node that has the state machine.
        public var highest: MachineVersion
        /// The highest version that is approved on every responding node that has the state machine.
        public var approved: MachineVersion
        /// The clusters that run a version below ``highest``, sorted by name.
        public var clustersBelow: [ClusterName]
    }

    /// A node that runs an older release or an older state machine than other nodes.
    public struct Outdated: Sendable, CustomStringConvertible {
        /// The name of the node.
        public var name: NodeName
        /// A human-readable description of what is outdated.
        public var reason: String

        /// The reason, with the name of the node.
        public var description: String { "node \(name) \(reason)" }
    }

    /// The nodes that responded, sorted by name.
    public var nodes: [Node]
    /// The nodes that did not respond.
    public var silent: [SilentNode]
    /// The status of each state machine, sorted by name.
    public var machines: [Machine]
    /// The nodes that run older code than other nodes, sorted by name.
    public var outdated: [Outdated]

    /// Whether every node responded.
    public var isWhole: Bool { silent.isEmpty }

    /// Computes the status from the nodes' responses.
    ///
    /// - Parameters:
    ///   - nodes: The nodes that responded.
    ///   - clusters: The fleet's clusters, with their current state machine versions.
    ///   - silent: The nodes that did not respond.
    public init(nodes: [Node], clusters: [ClusterPage.Cluster] = [], silent: [SilentNode] = []) {
        self.nodes = nodes.sorted { $0.name < $1.name }
        self.silent = silent
        let all = nodes.map(\.versions)
        let machines = Dictionary(grouping: all.flatMap(\.machines), by: \.name)
        self.machines = machines.keys.sorted().compactMap { name in
            guard let own = machines[name], let highest = own.map(\.highest).min(),
                let approved = own.map(\.approved).min()
            else { return nil }
            let below = clusters.filter { $0.machine == name && $0.version.map { $0 < highest } ?? false }
            return Machine(name: name, highest: highest, approved: approved, clustersBelow: below.map(\.name).sorted())
        }
        let release = all.map(\.release).max()
        outdated = self.nodes.compactMap { node in
            Self.lag(of: node.versions, behind: release, machines).map { Outdated(name: node.name, reason: $0) }
        }
    }

    /// Describes how a node's code is older than the code of other nodes, or returns `nil` if the node is up to date.
    private static func lag(
        of versions: NodeVersions, behind release: Release?, _ machines: [String: [NodeVersions.Machine]]
    ) -> String? {
        if let release, versions.release < release { return "runs release \(versions.release), others \(release)" }
        for machine in versions.machines {
            guard let newest = machines[machine.name]?.map(\.highest).max(), machine.highest < newest else { continue }
            return "runs machine \(machine.name) up to version \(machine.highest), others up to \(newest)"
        }
        return nil
    }
}
