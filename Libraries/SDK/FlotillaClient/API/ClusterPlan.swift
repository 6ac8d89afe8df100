import FlotillaWire
import NIOCore

/// A new cluster whose servers you start one by one, with `FlotillaClient.startServer(on:of:timeout:)`. It has new
/// identities for the cluster and its members, so all calls must get the same plan.
@_documentation(visibility: internal)
public struct ClusterPlan: Equatable, Sendable {
    public let name: ClusterName
    /// The name of the state machine, as registered at the nodes.
    public let machine: String
    /// The encoded configuration of the state machine.
    public let settings: ByteBuffer
    public let id: ClusterID
    let members: [ClientRequest.StartServer.Member]

    /// - Parameter nodes: each gets a member.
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
    /// Starts one server of a new cluster. Call it for each node of the plan, and then `triggerElection` for one of them.
    ///
    /// - Throws: as `startServer(on:of:named:machine:settings:members:timeout:)`.
    @_documentation(visibility: internal)
    public func startServer(on node: NodeName, of plan: ClusterPlan, timeout: Duration? = nil) async throws {
        try await startServer(
            on: node, of: plan.id, named: plan.name, machine: plan.machine, settings: plan.settings,
            members: plan.members, timeout: timeout)
    }
}
