import FlotillaWire
import NIOCore

/// The configuration of a state machine, which is fixed when its cluster is created and is the same on every member.
public struct MachineConfiguration: Sendable {
    /// The cluster's name.
    public var cluster: ClusterName
    /// The state machine's settings, in an encoding that the state machine defines. Empty by default.
    public var settings: ByteBuffer

    /// Creates a configuration.
    public init(cluster: ClusterName, settings: ByteBuffer = ByteBuffer()) {
        self.cluster = cluster
        self.settings = settings
    }
}
