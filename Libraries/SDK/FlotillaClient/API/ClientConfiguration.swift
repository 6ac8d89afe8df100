import FlotillaWire
import Logging
import NIOCore
import NIOPosix

/// The settings of a client. The defaults suit nodes in one data centre.
public struct ClientConfiguration: Sendable {
    /// The limit for a whole call, redirects and retries included, if the call does not give its own. 5 seconds by
    /// default.
    public var timeout: Duration = .seconds(5)
    /// The limit for opening a connection, including the node's welcome. 2 seconds by default.
    public var connectTimeout: Duration = .seconds(2)
    /// The first upper bound for the random pause before a retry; it doubles with each retry. 20 milliseconds by
    /// default.
    public var minimumBackOff: Duration = .milliseconds(20)
    /// The highest upper bound for such a pause. 1 second by default.
    public var maximumBackOff: Duration = .seconds(1)
    /// How many connections the client keeps to each node, 1 to 64. 1 by default; more seldom help, since throughput
    /// falls with the number of sockets.
    public var connectionsPerNode = 1
    /// How many commands and queries may be in flight to all clusters together. 8,192 by default. When they are used
    /// up, clusters that have few of them get 3 % more.
    public var openCommands = Limits.openCommandsPerConnection
    /// How many bytes of commands and queries may be in flight; a single longer one may be, too. 32 MiB by default.
    public var openCommandBytes = Limits.openCommandBytesPerConnection
    /// Whether commands belong to a session of their cluster, which applies each of them only once. The client can then
    /// send them again after a failure. `true` by default.
    ///
    /// Otherwise a command that was sent and not answered fails with `outcomeUnknown` as soon as the connection is
    /// lost. But the first command to a cluster does not have to wait for a session.
    public var exactlyOnce = true
    /// How long a cluster keeps a session, with its locks and its messages of queues, after it has last heard of the client;
    /// 1 second to 1 hour. `nil`, the default, stands for the nodes' `session-lease-seconds`.
    public var sessionLease: Duration?
    /// The client's own node, such as the one in the same process; `nil` by default. A state machine can have the
    /// member on that node send messages to the client (`isLocal` of `Effects.send`), and `Replier.local` waits for
    /// that member. Local queries prefer it.
    public var home: NodeName?
    /// The identities of the clusters that are meant by some names. It is needed only for a name that several clusters have
    /// (`FlotillaError.Code.ambiguousName`). Empty by default.
    public var clusterIDs: [ClusterName: ClusterID] = [:]
    /// The store of the node at the endpoint. The client looks for it only there and at its members: the node may be about
    /// to join another store, whose cluster has the same name.
    package var ownStore: ClusterName?
    /// How long a leader may leave everything unanswered before the client asks the other nodes who leads. A connection
    /// that is silent for three times as long is replaced. 1 second by default.
    public var suspicionTimeout: Duration = .seconds(1)
    /// The directory with the client's certificate and key, and with the authorities that it believes: `tls.crt`, `tls.key` and
    /// `ca.crt`, as `flotilla certs` makes them. `nil` by default: connections are not encrypted. The files may change while the
    /// client is connected.
    public var certsDirectory: String?
    /// Whether nodes that can't be reached with a certificate are connected without encryption. That is for a client in the process
    /// of a node that takes both kinds of connections: the other nodes may have no certificates yet.
    package var takesPlainNodes = false
    /// The client runs on one event loop of this group.
    public var eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton
    /// Logs new and lost connections, and changes of leaders and sessions. Discards everything by default.
    public var logger = Logger(label: "flotilla.client", factory: { _ in SwiftLogNoOpLogHandler() })

    /// Makes a configuration with the defaults.
    public init() {}

    /// Throws `invalidArgument` for settings that make no sense.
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
    /// The same duration for the event loop; at most a century, and 0 for a negative one.
    package var timeAmount: TimeAmount {
        let century: Int64 = 3_155_760_000
        let (seconds, attoseconds) = components
        guard seconds < century else { return .seconds(century) }
        return .nanoseconds(max(0, seconds) * 1_000_000_000 + max(0, attoseconds) / 1_000_000_000)
    }
}
