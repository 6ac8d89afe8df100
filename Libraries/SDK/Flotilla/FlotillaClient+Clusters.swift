import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

/// Clusters by their names. Nothing is sent before the first command or query. Whatever is asked of a cluster that has another
/// state machine is refused with `invalidArgument`.
extension FlotillaClient {
    /// A cluster of keys and values.
    ///
    /// - Throws: `NameError` for a text that is no name of a cluster; so do the others.
    public func keyValue(_ name: String) throws -> ClusterClient<KeyValue> { try cluster(name, machine: "kv") }

    /// A cluster that is a tree.
    public func tree(_ name: String) throws -> ClusterClient<Tree> { try cluster(name, machine: Tree.registryName) }

    /// A cluster that counts.
    public func counter(_ name: String) throws -> ClusterClient<Counter> { try cluster(name, machine: "counter") }

    /// A cluster that is a queue.
    public func queue(_ name: String) throws -> ClusterClient<Queue> { try queue(name, lease: nil) }

    /// The same with a lease, as for `cluster(_:machine:of:lease:)`.
    public func queue(_ name: String, lease: Duration?) throws -> ClusterClient<Queue> {
        try cluster(name, machine: Queue.registryName, lease: lease)
    }

    /// A cluster of locks, which also hold elections.
    public func locks(_ name: String) throws -> ClusterClient<Locks> { try locks(name, lease: nil) }

    /// The same with a lease, as for `cluster(_:machine:of:lease:)`.
    public func locks(_ name: String, lease: Duration?) throws -> ClusterClient<Locks> {
        try cluster(name, machine: Locks.registryName, lease: lease)
    }

    /// A cluster and the type of its state machine, which the caller must know.
    ///
    /// - Parameters:
    ///   - name: the cluster's name.
    ///   - machine: the name under which the nodes know the machine, to be compared with what the cluster has; `nil` where the
    ///     caller answers for that.
    ///   - type: the type of the machine.
    ///   - lease: how long the cluster keeps this client's session, with its locks and jobs, after it has last heard of the
    ///     client; 1 second to 1 hour. The client has one session with each cluster, and an open one keeps its lease.
    public func cluster<Machine: StateMachine>(
        _ name: String, machine: String? = nil, of type: Machine.Type = Machine.self, lease: Duration? = nil
    ) throws -> ClusterClient<Machine> {
        let cluster: ClusterClient<Machine> = observedCluster(try ClusterName(name), running: machine)
        try cluster.choose(lease: lease)
        return cluster
    }

    /// A cluster whose calls have spans and timings.
    package func observedCluster<Machine: StateMachine>(
        _ name: ClusterName, running machine: String?
    ) -> ClusterClient<Machine> {
        var cluster = cluster(name, running: machine, of: Machine.self)
        cluster.observer = telemetry.observer()
        return cluster
    }
}
