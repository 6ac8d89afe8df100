import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

extension FlotillaClient {
    /// How many members a cluster gets where nobody says on which nodes.
    private static let membersByDefault = 3

    /// Takes the cluster of a name, or starts one where there is none. Several processes may do so at the same time.
    /// If the cluster exists, that takes one request.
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
    ///   - nodes: the names of the nodes that get a member of a new cluster. Without, it is three, or all where there are fewer.
    ///     One node of the fleet may be silent then, but not two: they could have the cluster.
    ///   - timeout: bounds the whole call; `nil` for the client's own.
    /// - Throws: `FlotillaError` with `invalidArgument` when the cluster that is there has another machine; `unreachable` when too
    ///   many nodes are silent; `busy` while the node of a `StoreService` has no store yet; otherwise as `startCluster`. `NameError` for a text that is no name.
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
        let found = try await findOrStartCluster(
            name, machine: machine, on: try nodes.map { try NodeName($0) }, size: Self.membersByDefault,
            timeout: timeout)
        guard found == machine else {
            throw FlotillaError(
                .invalidArgument, "there is a cluster \(name) already, with the state machine '\(found)'")
        }
    }
}
