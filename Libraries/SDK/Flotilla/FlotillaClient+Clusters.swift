import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

/// Cluster handles. If a cluster runs another state machine, the handle's calls throw `invalidArgument`.
extension FlotillaClient {
    /// Returns a handle for a key-value store, without sending a request.
    ///
    /// - Throws: `NameError` if the name is invalid.
    public func keyValue(_ name: String) throws -> ClusterClient<KeyValue> { try cluster(name, machine: "kv") }

    /// Returns a handle for a tree, without sending a request.
    public func tree(_ name: String) throws -> ClusterClient<Tree> { try cluster(name, machine: Tree.registryName) }

    /// Returns a handle for a counter, without sending a request.
    public func counter(_ name: String) throws -> ClusterClient<Counter> { try cluster(name, machine: "counter") }

    /// Returns a handle for a queue, without sending a request. `lease` applies to the client's next session with that
    /// cluster.
    public func queue(_ name: String, lease: Duration? = nil) throws -> ClusterClient<Queue> {
        try cluster(name, machine: Queue.registryName, lease: lease)
    }

    /// Returns a handle for a cluster of locks, without sending a request. `lease` applies to the client's next session
    /// with that cluster.
    public func locks(_ name: String, lease: Duration? = nil) throws -> ClusterClient<Locks> {
        try cluster(name, machine: Locks.registryName, lease: lease)
    }

    /// Returns a handle for a cluster, without sending a request or creating the cluster.
    ///
    /// - Parameters:
    ///   - name: The cluster's name.
    ///   - machine: The registry name that the cluster's state machine must have, or `nil` for the `registryName`
    ///     of `type`. If the cluster runs another state machine, commands and queries throw `invalidArgument`.
    ///   - type: The type of the state machine.
    ///   - lease: How long the cluster keeps this client's session, locks and jobs without a keep-alive, from 1 second
    ///     to 1 hour. A session that is already open keeps its lease.
    /// - Throws: `NameError` if the name is invalid, or `FlotillaError` if the lease is out of range.
    public func cluster<Machine: StateMachine>(
        _ name: String, machine: String? = nil, of type: Machine.Type = Machine.self, lease: Duration? = nil
    ) throws -> ClusterClient<Machine> {
        let cluster: ClusterClient<Machine> = observedCluster(
            try ClusterName(name), running: machine ?? type.registryName)
        try cluster.choose(lease: lease)
        return cluster
    }

    /// Returns a cluster handle that records a tracing span and a duration metric for each command and query.
    package func observedCluster<Machine: StateMachine>(
        _ name: ClusterName, running machine: String?
    ) -> ClusterClient<Machine> {
        var cluster = cluster(name, running: machine, of: Machine.self)
        cluster.observer = telemetry.observer()
        return cluster
    }
}
