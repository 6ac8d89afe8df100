import FlotillaMachines
import FlotillaWire
import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A cluster that starts with a single node and grows as other nodes join it. No list of members has to be written.
///
/// A `Store` value gives access to the store through one of its nodes. Its client looks for the store only there and at the
/// members, since a store that the node is about to join has the same name. It finds other clusters on all nodes.
@_documentation(visibility: internal)
public struct Store: Sendable {
    /// The client that it uses, also for commands and queries to the store's cluster.
    public let client: FlotillaClient
    /// The node through which the store is accessed.
    public let node: Hello.Node
    /// The name of the store and of its cluster.
    public let id: ClusterName

    /// The node's server of the store.
    public var server: ServerID { ServerID(cluster: id, node: node.name) }

    /// The default name of a store: `FLOTILLA_STORE_ID` from the environment, or `store`.
    ///
    /// - Throws: `FlotillaError` with `invalidArgument` if the environment variable is not a valid name.
    public static func defaultID() throws(FlotillaError) -> ClusterName {
        let text = getenv("FLOTILLA_STORE_ID").map { String(cString: $0) } ?? ""
        do throws(NameError) { return try ClusterName(text.isEmpty ? "store" : text) } catch {
            throw FlotillaError(.invalidArgument, "FLOTILLA_STORE_ID: \(error)")
        }
    }

    /// Connects to a running node. The store does not have to exist there yet.
    ///
    /// - Parameters:
    ///   - id: the name of the store; `nil` for `defaultID()`.
    ///   - configuration: of the client. Its timeout applies to all calls that don't give their own.
    /// - Throws: as `FlotillaClient.connect`, and as `defaultID()`.
    public static func connect(
        to address: NodeAddress, id: ClusterName? = nil, configuration: ClientConfiguration = ClientConfiguration()
    ) async throws(FlotillaError) -> Store {
        let name = if let id { id } else { try defaultID() }
        var configuration = configuration
        configuration.ownStore = name
        let client = try await FlotillaClient.connect(to: [address], configuration: configuration)
        do throws(FlotillaError) { return try await store(name, of: client) } catch {
            await client.shutdown()
            throw error
        }
    }

    /// The store of the node at a client's only endpoint.
    package static func store(_ name: ClusterName, of client: FlotillaClient) async throws(FlotillaError) -> Store {
        let deadline = client.deadline(nil)
        let node: Hello.Node? = try await client.onLoop { core, complete in
            core.waitUntilReachable(deadline: deadline) { result in
                complete(result.map { core.link(core.endpoints[0], lane: 0).connection?.node })
            }
        }
        guard let node else { throw FlotillaError(.unreachable, "the node of store \(name) is not connected") }
        return Store(client: client, node: node, id: name)
    }

    /// Shuts the client down. The store keeps running.
    public func shutdown() async { await client.shutdown() }

    /// The cluster, for calls that don't depend on the type of its state machine.
    var cluster: ClusterClient<Counter> { client.cluster(id, of: Counter.self) }

    // MARK: Starting and stopping

    /// Starts the store on the node, and returns once it has a leader. An existing store keeps its data. Otherwise a
    /// new one starts, with this node as its only member. Does nothing if the store is running.
    ///
    /// - Parameters:
    ///   - machine: the name of a new store's state machine, as registered at the node.
    ///   - settings: the encoded configuration of a new store's state machine.
    ///   - timeout: the limit for the whole call; `nil` for `ClientConfiguration.timeout`.
    /// - Returns: the leader.
    /// - Throws: `FlotillaError` with `noLeader` if the store is running, but has no leader in time; otherwise as
    ///   `FlotillaClient.startServer` and `startCluster`.
    @discardableResult
    public func start(
        machine: String = "kv", settings: ByteBuffer = ByteBuffer(), timeout: Duration? = nil
    ) async throws -> ServerID {
        let deadline = client.deadline(timeout)
        do {
            try await client.startServer(server, timeout: timeout)
        } catch let error as FlotillaError where error.code == .alreadyStarted {
            // The node may have ended in the middle of an earlier start, which goes on only for a request.
            let found = try await client.inspect(id, at: node.address, deadline)?.servers.first
            if let found, !found.isEstablished, found.configuration.members.count == 1 {
                try await begin(machine: machine, settings: settings, resuming: found.cluster, deadline)
            }
        } catch let error as FlotillaError where error.code == .unknownServer {
            try await begin(machine: machine, settings: settings, deadline)
        }
        return try await waitForLeader(timeout: client.timeLeft(until: deadline))
    }

    private func begin(
        machine: String, settings: ByteBuffer, resuming cluster: ClusterID? = nil, _ deadline: NIODeadline
    ) async throws {
        do {
            _ = try await client.startCluster(
                id, machine: machine, settings: settings, on: [node.name], resuming: cluster, .private, deadline)
        } catch let error as FlotillaError where error.code == .clusterExists {
            // Another caller has started it in the meantime.
        }
    }

    /// Stops the store on this node, if it is running. The node keeps its data, and the other members go on.
    public func stop(timeout: Duration? = nil) async throws {
        do { try await client.stopServer(server, timeout: timeout) } catch let error as FlotillaError
            where error.code == .unknownServer
        {}
    }

    /// Whether the store is running on the node.
    public func isRunning(timeout: Duration? = nil) async throws -> Bool {
        try await running(timeout: timeout).contains(id)
    }

    /// All stores that are running on the node.
    public func running(timeout: Duration? = nil) async throws -> [ClusterName] {
        try await client.clusters(at: node.address, client.deadline(timeout)).map(\.name)
    }

    // MARK: Who belongs to it

    /// Waits until the store has a leader that the node or another member knows.
    ///
    /// - Throws: `FlotillaError` with `noLeader` if there was none in time, or with `unknownCluster` if the store is
    ///   not running.
    @discardableResult
    public func waitForLeader(timeout: Duration? = nil) async throws -> ServerID {
        guard let leader = try await cluster.leader(waiting: true, timeout: timeout) else {
            throw FlotillaError(.noLeader, "\(id) has no leader")
        }
        return leader
    }

    /// Asks the leader for the members, in order of their names.
    public func members(timeout: Duration? = nil) async throws -> [ServerID] {
        try await cluster.members(timeout: timeout).configuration.members.map(\.id).sorted()
    }

    /// Asks the leader for the nodes that have a member, in order of their names.
    public func nodes(timeout: Duration? = nil) async throws -> [NodeName] {
        try await members(timeout: timeout).map(\.node)
    }

    /// The members as this node knows them, in order of their names. Works without a leader, but may be out of date.
    ///
    /// - Throws: `FlotillaError` with `unknownCluster` if the store is not running on the node.
    public func locallyKnownMembers(timeout: Duration? = nil) async throws -> [ServerID] {
        try await locate(client.deadline(timeout)).configuration.members.map(\.id).sorted()
    }

    /// The nodes that have a member, as this node knows them. Otherwise as `locallyKnownMembers`.
    public func locallyKnownNodes(timeout: Duration? = nil) async throws -> [NodeName] {
        try await locallyKnownMembers(timeout: timeout).map(\.node)
    }

    func locate(_ deadline: NIODeadline) async throws -> Located {
        let request = ClientRequest.locate(cluster: id, waits: false, timeoutMilliseconds: 0)
        let response = try await client.send(request, to: node.address, deadline)
        guard case .located(let located) = response else { throw response.unexpected }
        return located
    }
}
