import FlotillaWire
import Logging
import NIOCore
import NIOPosix

/// The settings of a client.
///
/// The defaults suit nodes that run in one data centre. Change the settings before you connect:
///
/// ```swift
/// var configuration = ClientConfiguration()
/// configuration.timeout = .seconds(10)
/// configuration.certsDirectory = "/etc/app/certs"
/// let client = try await FlotillaClient.connect(to: "10.0.0.1:7401", configuration: configuration)
/// ```
///
/// All durations and limits must be positive. `connect` throws `FlotillaError` with the code `invalidArgument` if a
/// setting is out of range.
public struct ClientConfiguration: Sendable {
    /// The time limit for a call that does not specify its own timeout.
    ///
    /// The limit covers the whole call, including redirects and retries. The default is 5 seconds.
    public var timeout: Duration = .seconds(5)
    /// The time limit for opening a connection, including the handshake with the node. The default is 2 seconds.
    public var connectTimeout: Duration = .seconds(2)
    /// The upper bound of the random delay before the first retry.
    ///
    /// The bound doubles with each retry, up to ``maximumBackOff``. The default is 20 milliseconds.
    public var minimumBackOff: Duration = .milliseconds(20)
    /// The longest delay before a retry.
    ///
    /// The value must be at least ``minimumBackOff``. The default is 1 second.
    public var maximumBackOff: Duration = .seconds(1)
    /// The number of connections that the client keeps to each node, from 1 to 64.
    ///
    /// The default is 1. More connections rarely help, because throughput decreases as the number of sockets grows.
    public var connectionsPerNode = 1
    /// The maximum number of commands and queries in flight, across all clusters.
    ///
    /// The default is 8,192, and the highest valid value is 32,768. At the limit, `process` and `query` wait, and a
    /// ``Pipeline`` rejects submissions. Clusters with few operations in flight may exceed the limit by about 3% in
    /// total.
    public var openCommands = Limits.openCommandsPerConnection
    /// The maximum total size of the commands and queries in flight, in bytes.
    ///
    /// A larger command or query is still sent if nothing else is in flight. The default is 32 MiB.
    public var openCommandBytes = Limits.openCommandBytesPerConnection
    /// Whether the client uses sessions, so that a retried command is applied only once.
    ///
    /// The default is `true`, which lets the client resend commands safely after a failure.
    ///
    /// If the value is `false`, a command that is waiting for its reply fails with `outcomeUnknown` as soon as the
    /// connection is lost. In exchange, the first command to a cluster does not wait for a session to open.
    public var exactlyOnce = true
    /// How long a cluster keeps the client's session after the last contact with the client.
    ///
    /// When the session expires, the cluster releases the locks and the queue messages that the session holds. Valid
    /// values range from 1 second to 1 hour. The default, `nil`, uses the nodes' `session-lease-seconds` setting.
    public var sessionLease: Duration?
    /// The node that is local to the client, such as a node embedded in the same process.
    ///
    /// Local queries prefer the member on this node, and ``Replier/local`` waits for that member. A state machine can
    /// also send messages to the client from that member, by passing `isLocal` to `Effects.send`. The default is `nil`.
    public var home: NodeName?
    /// The ID of the cluster to use for each ambiguous cluster name.
    ///
    /// Add an entry only if calls fail with `ambiguousName`, which means that several clusters have the same name. The
    /// default is empty.
    public var clusterIDs: [ClusterName: ClusterID] = [:]
    /// The name of the store that runs on the client's endpoint. The client looks for this cluster only on the endpoint
    /// and on the nodes of the store's members, because the node may be about to join a different store with the same
    /// name.
    package var ownStore: ClusterName?
    /// How long a leader may be unresponsive before the client asks the other nodes for the current leader.
    ///
    /// The client replaces a connection that is unresponsive for three times as long. The default is 1 second.
    public var suspicionTimeout: Duration = .seconds(1)
    /// The directory that contains the client's TLS certificate, its private key and the trusted CA certificates.
    ///
    /// The files are named `tls.crt`, `tls.key` and `ca.crt`, and `flotilla certs` creates them. The client reloads the
    /// files when they change. With the default, `nil`, connections are not encrypted.
    public var certsDirectory: String?
    /// Whether the client falls back to an unencrypted connection if it cannot reach a node over TLS. Set for the
    /// client of an embedded node that accepts both kinds of connection, because the other nodes may not have
    /// certificates yet.
    package var takesPlainNodes = false
    /// Whether the client inspects or repairs the fleet, and may use the few connections that each node reserves for
    /// that purpose.
    package var isOperator = false
    /// The event loop group that provides the client's single event loop.
    ///
    /// The default is SwiftNIO's shared `MultiThreadedEventLoopGroup.singleton`.
    public var eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton
    /// The logger for connection events, leader changes and session changes.
    ///
    /// The default logger discards all messages.
    public var logger = Logger(label: "flotilla.client", factory: { _ in SwiftLogNoOpLogHandler() })

    /// Creates a configuration with the default settings.
    public init() {}

    /// Throws `invalidArgument` if a setting is out of range.
    func check() throws(FlotillaError) {
        guard timeout > .zero, connectTimeout > .zero, suspicionTimeout > .zero else {
            throw FlotillaError(.invalidArgument, "a timeout of the client is not positive")
        }
        if let sessionLease { try Self.check(lease: sessionLease) }
        guard minimumBackOff > .zero, minimumBackOff <= maximumBackOff else {
            throw FlotillaError(.invalidArgument, "the client's back-off is not a range above zero")
        }
        guard (1...64).contains(connectionsPerNode) else {
            throw FlotillaError(.invalidArgument, "\(connectionsPerNode) connections per node, 1 to 64 are possible")
        }
        guard openCommands > 0, openCommands <= Limits.followerWindowEntries, openCommandBytes > 0 else {
            throw FlotillaError(
                .invalidArgument, "a bound on open commands is not within 1 and \(Limits.followerWindowEntries)")
        }
    }

    static func check(lease: Duration) throws(FlotillaError) {
        let leases = Limits.chosenLeases
        guard (Duration.milliseconds(leases.lowerBound) ... .milliseconds(leases.upperBound)).contains(lease) else {
            throw FlotillaError(.invalidArgument, "a lease of \(lease): 1 second to 1 hour are possible")
        }
    }
}

extension Duration {
    /// The duration as a SwiftNIO `TimeAmount`, clamped to the range from zero to 100 years.
    package var timeAmount: TimeAmount {
        let century: Int64 = 3_155_760_000
        let (seconds, attoseconds) = components
        guard seconds < century else { return .seconds(century) }
        return .nanoseconds(max(0, seconds) * 1_000_000_000 + max(0, attoseconds) / 1_000_000_000)
    }
}
