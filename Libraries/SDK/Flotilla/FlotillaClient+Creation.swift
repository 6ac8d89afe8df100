import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// The number of members of a new cluster if the caller does not specify nodes.
    package static let membersByDefault = 3

    /// Creates a cluster if it does not exist, and returns a handle for the cluster.
    ///
    /// ```swift
    /// let kv = try await client.create("kv", of: KeyValue.self)
    /// ```
    ///
    /// Several processes can make this call at the same time. If the cluster exists, the call takes one request and
    /// needs no administrative permission.
    ///
    /// - Parameters:
    ///   - name: The cluster's name.
    ///   - machine: The name under which the nodes registered the state machine. The default is its `registryName`.
    ///   - type: The type of the state machine.
    ///   - settings: The encoded configuration of a new cluster's state machine.
    ///   - nodes: The nodes for the members of a new cluster. By default, the fleet manages the cluster and chooses up
    ///     to three nodes.
    ///   - lease: The session lease, from 1 second to 1 hour. A session that is already open keeps its lease.
    ///   - timeout: The time limit for the whole call, or `nil` for the client's timeout.
    /// - Throws: `NameError` if a name is invalid, or `FlotillaError`. The code is `invalidArgument` if the cluster
    ///   runs another state machine, `unreachable` if the cluster may exist on unavailable nodes, and `busy` if the
    ///   embedded node has no store yet.
    public func create<Machine: StateMachine>(
        _ name: String, machine: String? = nil, of type: Machine.Type = Machine.self,
        settings: ByteBuffer = ByteBuffer(), on nodes: [String] = [], lease: Duration? = nil, timeout: Duration? = nil
    ) async throws -> ClusterClient<Machine> {
        let machine = machine ?? Machine.registryName
        let cluster: ClusterClient<Machine> = try self.cluster(name, machine: machine, lease: lease)
        var settings = settings
        // A queue that stores no limits has lower ones.
        if type == Queue.self, settings.readableBytes == 0 { Queue.Settings().encode(into: &settings) }
        let found = try await findOrStartCluster(
            cluster.name, machine: machine, settings: settings, on: try nodes.map { try NodeName($0) },
            size: Self.membersByDefault, timeout: timeout)
        guard found == machine else {
            throw FlotillaError(
                .invalidArgument, "there is a cluster \(name) already, with the state machine '\(found)'")
        }
        return cluster
    }

    /// Deletes a cluster and all its data.
    ///
    /// - Throws: `NameError` if the name is invalid, or `FlotillaError`. If the error's `fate` is `unknown`, the
    ///   cluster may still be deleted.
    @_disfavoredOverload
    public func deleteCluster(_ name: String, timeout: Duration? = nil) async throws {
        try await deleteCluster(try ClusterName(name), timeout: timeout)
    }
}
