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

/// A cluster that starts on a single node and grows as other nodes join, without a predefined member list.
///
/// A `Store` value accesses the store through one node. Its client looks for the store only on that node and on the
/// nodes of the store's members, because a store that the node is about to join has the same name. The client looks for
/// other clusters on all nodes.
@_documentation(visibility: internal)
public struct Store: Sendable {
    /// The client that is connected to the node. Use this client to send commands and queries to the store's cluster.
    public let client: FlotillaClient
    /// The node through which the store is accessed.
    public let node: Hello.Node
    /// The name of the store and of its cluster.
    public let id: ClusterName

    /// The name of the store's member on this node.
    public var server: ServerID { ServerID(cluster: id, node: node.name) }

    /// Returns the default store name, which is the environment variable `FLOTILLA_STORE_ID`, or `store` if the
    /// variable is unset or empty.
    ///
    /// - Throws: `FlotillaError` with the code `invalidArgument` if the variable is not a valid cluster name.
    public static func defaultID() throws(FlotillaError) -> ClusterName {
        let text = getenv("FLOTILLA_STORE_ID").map { String(cString: $0) } ?? ""
        do throws(NameError) { return try ClusterName(text.isEmpty ? "store" : text) } catch {
            throw FlotillaError(.invalidArgument, "FLOTILLA_STORE_ID: \(error)")
        }
    }

    /// Connects to a running node, on which the store does not have to exist yet.
    ///
    /// - Parameters:
    ///   - address: The address of the node.
    ///   - id: The name of the store, or `nil` to use `defaultID()`.
    ///   - configuration: The client's settings. Its timeout applies to every call that does not specify a timeout.
    /// - Throws: The same errors as `FlotillaClient.connect` and `defaultID()`.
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

    /// Waits until `client` is connected to its only endpoint, and returns a `Store` that accesses the store `name`
    /// through that node.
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

    /// A handle for the store's cluster, for calls that do not depend on the state machine. The type `Counter` is only
    /// a placeholder.
    var cluster: ClusterClient<Counter> { client.anyCluster(id) }

    // MARK: Starting and stopping

    /// Starts the store on the node, and waits until the store has a leader.
    ///
    /// An existing store keeps its data. If the node has no store, the call creates a store with this node as its only
    /// member. If the store is already running, the call only waits for a leader.
    ///
    /// - Parameters:
    ///   - machine: The registered name of the state machine for a new store. The default is the key-value store, `kv`.
    ///   - settings: The encoded configuration of the state machine for a new store.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Returns: The name of the leader.
    /// - Throws: `FlotillaError` with the code `noLeader` if the store is running but does not elect a leader in time.
    ///   Also the errors of `FlotillaClient.startServer` and `FlotillaClient.startCluster`.
    @discardableResult
    public func start(
        machine: String = "kv", settings: ByteBuffer = ByteBuffer(), timeout: Duration? = nil
    ) async throws -> ServerID {
        let deadline = client.deadline(timeout)
        do {
            try await client.startServer(server, timeout: timeout)
        } catch let error as FlotillaError where error.code == .alreadyStarted {
            // The member is running, but the node may have exited while a previous call was creating the store. The
            // node does not finish the creation automatically, so resume the creation here if necessary.
            let found = try await client.inspect(id, at: node.address, deadline).servers.first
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
            // Another caller has started the store in the meantime.
        }
    }

    /// Stops the store's member on this node, if the member is running.
    ///
    /// The node keeps its data, and the other members continue to run.
    public func stop(timeout: Duration? = nil) async throws {
        do { try await client.stopServer(server, timeout: timeout) } catch let error as FlotillaError
            where error.code == .unknownServer
        {}
    }

    /// Returns whether the store is running on the node.
    public func isRunning(timeout: Duration? = nil) async throws -> Bool {
        try await running(timeout: timeout).contains(id)
    }

    /// Returns the names of all clusters, including stores, that have a running member on the node.
    public func running(timeout: Duration? = nil) async throws -> [ClusterName] {
        try await client.clusters(at: node.address, client.deadline(timeout)).map(\.name)
    }

    // MARK: Membership

    /// Waits until this node or another member knows the store's leader, and returns the leader's name.
    ///
    /// - Throws: `FlotillaError` with the code `noLeader` if no leader is known in time, or `unknownCluster` if the
    ///   store is not running.
    @discardableResult
    public func waitForLeader(timeout: Duration? = nil) async throws -> ServerID {
        guard let leader = try await cluster.leader(waiting: true, timeout: timeout) else {
            throw FlotillaError(.noLeader, "\(id) has no leader")
        }
        return leader
    }

    /// Returns the store's members as reported by the leader, sorted by name.
    public func members(timeout: Duration? = nil) async throws -> [ServerID] {
        try await cluster.members(timeout: timeout).configuration.members.map(\.id).sorted()
    }

    /// Returns the nodes that host the store's members as reported by the leader, sorted by name.
    public func nodes(timeout: Duration? = nil) async throws -> [NodeName] {
        try await members(timeout: timeout).map(\.node)
    }

    /// Returns the store's members according to this node, sorted by name.
    ///
    /// The call works without a leader, but the result may be out of date.
    ///
    /// - Throws: `FlotillaError` with the code `unknownCluster` if the store is not running on the node.
    public func locallyKnownMembers(timeout: Duration? = nil) async throws -> [ServerID] {
        try await locate(client.deadline(timeout)).configuration.members.map(\.id).sorted()
    }

    /// Returns the nodes that host the store's members according to this node, sorted by name.
    ///
    /// The call works without a leader, but the result may be out of date.
    ///
    /// - Throws: `FlotillaError` with the code `unknownCluster` if the store is not running on the node.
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
