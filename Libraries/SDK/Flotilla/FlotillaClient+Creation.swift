import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// How many members a cluster gets if the caller names no nodes.
    private static let membersByDefault = 3

    /// Returns the cluster of a name, and starts it if there is none. Several processes may do so at the same time.
    /// If the cluster exists, that takes one request.
    ///
    /// The access file of the nodes must let the client use the cluster, and only for a new one administer it.
    ///
    /// ```swift
    /// let kv = try await client.create("kv", of: KeyValue.self)
    /// ```
    ///
    /// - Parameters:
    ///   - name: the cluster's name.
    ///   - machine: the name under which the nodes know the state machine, if that is not its `registryName`.
    ///   - type: the type of the state machine.
    ///   - settings: the encoded configuration of a new cluster's state machine.
    ///   - nodes: the names of the nodes that get a member of a new cluster. Without, the fleet manages it: it has three
    ///     voters, or grows to three as nodes join.
    ///   - lease: as for `cluster(_:machine:of:lease:)`.
    ///   - timeout: bounds the whole call; `nil` for the client's own.
    /// - Throws: `FlotillaError` with `invalidArgument` if the cluster exists with another machine; `unreachable` if it
    ///   exists on silent or lost nodes, or may; `busy` while the node of a `StoreService` has no store yet; otherwise as `startCluster`.
    ///   `NameError` for a text that is no name.
    public func create<Machine: StateMachine>(
        _ name: String, machine: String? = nil, of type: Machine.Type = Machine.self,
        settings: ByteBuffer = ByteBuffer(), on nodes: [String] = [], lease: Duration? = nil, timeout: Duration? = nil
    ) async throws -> ClusterClient<Machine> {
        let machine = machine ?? Machine.registryName
        let cluster: ClusterClient<Machine> = try self.cluster(name, machine: machine, lease: lease)
        let found = try await findOrStartCluster(
            cluster.name, machine: machine, settings: settings, on: try nodes.map { try NodeName($0) },
            size: Self.membersByDefault, timeout: timeout)
        guard found == machine else {
            throw FlotillaError(
                .invalidArgument, "there is a cluster \(name) already, with the state machine '\(found)'")
        }
        return cluster
    }

    /// The same as `create(name, of: Locks.self)`.
    @_documentation(visibility: internal)
    public func createLocks(
        _ name: String, on nodes: [String] = [], timeout: Duration? = nil
    ) async throws -> LockCluster {
        try await create(name, of: Locks.self, on: nodes, timeout: timeout)
    }

    /// Deletes a cluster with all its data.
    ///
    /// - Throws: as the call that takes a `ClusterName`; `NameError` for a text that is no name.
    @_disfavoredOverload
    public func deleteCluster(_ name: String, timeout: Duration? = nil) async throws {
        try await deleteCluster(try ClusterName(name), timeout: timeout)
    }
}
