import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

extension FlotillaClient {
    /// How many members a cluster gets where nobody says on which nodes.
    private static let membersByDefault = 3

    /// Takes the cluster of a name, or starts one where there is none. Several processes may do so at the same time.
    ///
    /// The access file of the nodes must let the client use the cluster, and only for a new one administer it.
    ///
    /// ```swift
    /// let kv = try await client.create("kv", machine: "kv", of: KeyValue.self)
    /// ```
    ///
    /// - Parameters:
    ///   - name: the cluster's name.
    ///   - machine: the name under which the nodes know the state machine: `kv`, `counter`, `queue`, `locks`, or one of your own.
    ///   - type: the type of the state machine.
    ///   - nodes: the names of the nodes that get a member of a new cluster. Without, it is three, or all where there are fewer,
    ///     and every node must answer: one that is silent may have the cluster.
    ///   - timeout: bounds the whole call; `nil` for the client's own.
    /// - Throws: `FlotillaError` with `invalidArgument` when the cluster that is there has another machine; `unreachable` when a
    ///   node is silent; otherwise as `startCluster`. `NameError` for a text that is no name.
    public func create<Machine: StateMachine>(
        _ name: String, machine: String, of type: Machine.Type = Machine.self, on nodes: [String] = [],
        timeout: Duration? = nil
    ) async throws -> ClusterClient<Machine> {
        let cluster: ClusterClient<Machine> = try self.cluster(name, machine: machine)
        try await start(cluster.name, machine, on: nodes, timeout)
        return cluster
    }

    /// Takes the cluster of locks that has a name, or starts one where there is none.
    ///
    /// - Throws: as `create(_:machine:of:on:timeout:)`.
    public func createLocks(
        _ name: String, on nodes: [String] = [], timeout: Duration? = nil
    ) async throws -> LockCluster {
        let locks = try locks(name)
        try await start(try ClusterName(name), "locks", on: nodes, timeout)
        return locks
    }

    /// Starts a cluster unless there is one.
    private func start(
        _ name: ClusterName, _ machine: String, on nodes: [String], _ timeout: Duration?
    ) async throws {
        let wanted = try nodes.map { try NodeName($0) }
        let deadline = ContinuousClock.now + (timeout ?? configuration.timeout)
        try await waitForOwnStore(timeout: timeout)
        while true {
            let left = max(.milliseconds(1), deadline - .now)
            let members: [NodeName]
            switch try await look(for: name, on: wanted, left) {
            case .machine(let found):
                guard found == machine else {
                    throw FlotillaError(
                        .invalidArgument, "there is a cluster \(name) already, with the state machine '\(found)'")
                }
                return
            case .room(let nodes): members = nodes
            }
            do {
                _ = try await startCluster(name, machine: machine, nodes: members, timeout: left)
                return
            } catch let error as FlotillaError {
                // Somebody else may be starting it at the same time.
                let mayBeThere = error.code == .clusterExists || error.code == .clusterNotFormed
                guard mayBeThere, deadline > .now else { throw error }
            }
            // A back-off: who starts it is done soon.
            try await Task.sleep(for: .milliseconds(Int.random(in: 20...100)))
        }
    }

    /// What there is under the name of a cluster.
    private enum Finding {
        /// A cluster with this state machine.
        case machine(String)
        /// None yet; these nodes are to get its members.
        case room([NodeName])
    }

    private func look(for name: ClusterName, on wanted: [NodeName], _ timeout: Duration) async throws -> Finding {
        do {
            let fleet = try await clusterList(timeout: timeout)
            if let found = fleet.clusters.first(where: { $0.name == name }) { return .machine(found.machine) }
            return .room(try wanted.isEmpty ? Self.members(of: name, in: fleet) : wanted)
        } catch let refusal as FlotillaError where refusal.code == .forbidden {
            // Whoever may only use some of the clusters can't list all, but ask for one.
            do {
                return .machine(try await cluster(name, of: Counter.self).location(timeout: timeout).machine)
            } catch let error as FlotillaError where error.code == .unknownCluster {
                guard wanted.isEmpty else { return .room(wanted) }
                throw FlotillaError(.forbidden, "there is no cluster \(name) yet, and \(refusal.message)")
            }
        }
    }

    /// The nodes on which a cluster is started. They follow from its name, so that all who start it at the same time choose the
    /// same, and clusters are spread over the fleet.
    static func members(of cluster: ClusterName, in fleet: ClusterList) throws(FlotillaError) -> [NodeName] {
        if let silent = fleet.silent.first {
            throw FlotillaError(
                .unreachable,
                "nobody knows whether there is a cluster \(cluster) already, since a node is silent: \(silent). "
                    + "Name the nodes that are to have it, or have the fleet forget a node that is gone")
        }
        return Array(
            fleet.nodes.map { (rank: rank(of: $0, for: cluster), node: $0) }.sorted { $0 < $1 }
                .prefix(membersByDefault).map(\.node))
    }

    /// A number that is the same in every process, and differs widely for names that are alike.
    private static func rank(of node: NodeName, for cluster: ClusterName) -> UInt64 {
        var rank: UInt64 = 0xcbf2_9ce4_8422_2325
        for byte in "\(cluster)@\(node)".utf8 { rank = (rank ^ UInt64(byte)) &* 0x100_0000_01b3 }
        // The last letters alone would hardly change the high bits.
        for _ in 0..<2 { rank = (rank ^ (rank >> 32)) &* 0x9e37_79b9_7f4a_7c15 }
        return rank ^ (rank >> 32)
    }
}
