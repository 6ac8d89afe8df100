import FlotillaWire
import NIOCore

/// A description of a new cluster whose members you start individually.
///
/// Each plan generates random IDs for the cluster and its members, so pass the same plan to every call of
/// `FlotillaClient.startServer(on:of:timeout:)`.
@_documentation(visibility: internal)
public struct ClusterPlan: Equatable, Sendable {
    /// The name of the cluster.
    public let name: ClusterName
    /// The name under which the state machine is registered on the nodes.
    public let machine: String
    /// The encoded configuration of the state machine.
    public let settings: ByteBuffer
    /// The randomly generated ID of the cluster.
    public let id: ClusterID
    let members: [ClientRequest.StartServer.Member]

    /// Creates a plan for a cluster with one member on each of the given nodes.
    public init(_ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), nodes: [NodeName]) {
        var generator = SystemRandomNumberGenerator()
        self.name = name
        self.machine = machine
        self.settings = settings
        id = .random(using: &generator)
        members = nodes.map { ClientRequest.StartServer.Member(node: $0, uid: .random(using: &generator)) }
    }
}

extension FlotillaClient {
    /// Starts one member of a planned cluster.
    ///
    /// Call this method for each node of the plan, and then call `triggerElection` for one of the nodes.
    ///
    /// - Throws: The same errors as `startServer(on:of:named:machine:settings:members:timeout:)`.
    @_documentation(visibility: internal)
    public func startServer(on node: NodeName, of plan: ClusterPlan, timeout: Duration? = nil) async throws {
        try await startServer(
            on: node, of: plan.id, named: plan.name, machine: plan.machine, settings: plan.settings,
            members: plan.members, timeout: timeout)
    }
}
