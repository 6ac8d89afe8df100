import FlotillaClient
import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaText
import FlotillaWire
import Foundation
import Logging
import NIOCore
import ServiceLifecycle
import Synchronization

/// A node that runs inside your application, and forms a replicated store with the application's other instances.
///
/// ```swift
/// let hosts = ["app-1:7401", "app-2:7401", "app-3:7401"]
/// let store = try StoreService(at: "app-1:7401", among: hosts, in: "data", of: Seats.self)
/// try await ServiceGroup(services: [store], gracefulShutdownSignals: [.sigterm], logger: logger).run()
/// ```
///
/// At startup, the node opens the store in its data directory, or joins the store of another listed node. A new store
/// is created only after every listed node has confirmed that it has no store, because an unreachable node might hold
/// your data.
///
/// A node that other hosts can reach needs certificates. Set `FLOTILLA_CERTS_DIR` and `FLOTILLA_ACCESS_FILE` in the
/// environment, or the equivalent settings in `configure`. On a network that you trust, set `FLOTILLA_TLS=off` instead.
///
/// If you have bootstrapped swift-metrics, the node publishes its metrics every 10 seconds.
public final class StoreService: Service {
    /// A client for the store and for all other clusters of the fleet. The client is usable only while the service
    /// runs.
    public let client: FlotillaClient
    /// The name of the store, and of its cluster.
    public let id: ClusterName
    /// The embedded node. Use its `query` method to read a state machine's state directly.
    public let node: FlotillaNode
    let founder: StoreFounder
    /// Whether `reset` has deleted the node's store.
    let wasReset = Atomic(false)
    /// The error that prevented the node from hosting the store and stopped the service, if any.
    private let refusal = Mutex<(any Error)?>(nil)
    private let machines: MachineRegistry

    /// Creates a node. To start the node, add the service to a `ServiceGroup` or call ``run()``.
    ///
    /// - Parameters:
    ///   - address: The `host:port` at which the node listens and other nodes reach it. The node's name is derived from
    ///     the address, so the address cannot change. If the host name resolves to a loopback address, as on Debian,
    ///     set `listen` in `configure`. Port 0 selects a free port for a single node, whose name is then derived from
    ///     the directory.
    ///   - addresses: The addresses of all nodes, including this node. Use the same list on every node. The default is
    ///     a single node.
    ///   - directory: The data directory.
    ///   - id: The store's name, or `nil` for `Store.defaultID()`.
    ///   - machine: The registry name of the store's state machine.
    ///   - settings: The encoded configuration of a new store's state machine.
    ///   - machines: The state machines that the node can run. The default is the built-in state machines.
    ///   - machineThreads: The number of worker threads that run the commands and queries of your state machines. With
    ///     worker threads, different clusters use all processor cores, and a slow call delays only its own cluster. The
    ///     state machines must then not share unsynchronized data.
    ///   - handlers: The handlers that state machines can call, by name.
    ///   - logger: The node's logger.
    ///   - client: The configuration of `client`, which inherits the node's certificates and logger by default.
    ///   - configure: Changes other settings of the node.
    /// - Throws: `NameError`, or `FlotillaError` with `invalidArgument`, if an argument is invalid.
    public init(
        at address: String = "127.0.0.1:0", among addresses: [String]? = nil, in directory: String, id: String? = nil,
        machine: String = "kv", settings: ByteBuffer = ByteBuffer(), machines: MachineRegistry = .shipped,
        machineThreads: Int = 0, handlers: [String: MachineHandler] = [:], logger: Logger = Logger(label: "flotilla"),
        client: ClientConfiguration = ClientConfiguration(), configure: (inout NodeConfiguration) -> Void = { _ in }
    ) throws {
        try machines.checkNames()
        let (configuration, own, all) = try Self.place(
            at: address, among: addresses ?? [address], in: directory
        ) {
            $0.kernel.machineThreads = machineThreads
            configure(&$0)
        }
        // Warn about Flotilla environment variables that have no effect, except for a directory that the application
        // has passed in itself.
        let environment = ProcessInfo.processInfo.environment.filter { $0.value != directory }
        for note in VariableReader.storeService.notes(on: environment) { logger.warning("\(VisibleText.line(note))") }
        self.machines = machines
        self.id = if let id { try ClusterName(id) } else { try Store.defaultID() }
        node = FlotillaNode(configuration: configuration, machines: machines, handlers: handlers, logger: logger)
        var client = client
        if client.logger.handler is SwiftLogNoOpLogHandler {
            client.logger = logger
            // Log only warnings and errors, because the node already logs connection events and leader changes.
            client.logger.logLevel = max(logger.logLevel, .warning)
        }
        client.home = client.home ?? configuration.name
        client.certsDirectory = client.certsDirectory ?? configuration.certsDirectoryInUse
        client.takesPlainNodes = configuration.takesPlainNodes
        client.ownStore = self.id
        self.client = try FlotillaClient(endpoints: [configuration.listen], configuration: client)
        founder = StoreFounder(
            id: self.id, machine: machine, settings: settings, client: self.client, door: configuration.listen,
            own: own, all: all.sorted { $0.description < $1.description }, logger: logger)
    }

    /// Creates a node whose store runs your own state machine.
    ///
    /// The type that you pass as `of:` is registered in addition to `machines`. The other parameters are the same as
    /// for the initializer that takes `machine:`.
    public convenience init<Machine: StateMachine>(
        at address: String = "127.0.0.1:0", among addresses: [String]? = nil, in directory: String, id: String? = nil,
        of machine: Machine.Type, settings: ByteBuffer = ByteBuffer(), machines: MachineRegistry = .shipped,
        machineThreads: Int = 0, handlers: [String: MachineHandler] = [:], logger: Logger = Logger(label: "flotilla"),
        client: ClientConfiguration = ClientConfiguration(), configure: (inout NodeConfiguration) -> Void = { _ in }
    ) throws {
        var machines = machines
        if !machines.names(of: machine).contains(Machine.registryName) { machines.register(machine) }
        try self.init(
            at: address, among: addresses, in: directory, id: id, machine: Machine.registryName, settings: settings,
            machines: machines, machineThreads: machineThreads, handlers: handlers, logger: logger, client: client,
            configure: configure)
    }

    /// Validates the addresses and builds the node's configuration.
    ///
    /// - Returns: The configuration, the node's own address, and the addresses of all nodes. Port 0 is replaced with
    ///   the port that the system has chosen.
    private static func place(
        at address: String, among addresses: [String], in directory: String,
        _ configure: (inout NodeConfiguration) -> Void
    ) throws -> (configuration: NodeConfiguration, own: NodeAddress, all: [NodeAddress]) {
        var own: NodeAddress
        var all: [NodeAddress]
        do {
            (own, all) = (try TypedText.address(address), try addresses.map { try TypedText.address($0) })
            _ = try TypedText.path(directory)
        } catch let mistake as TypedText.Mistake { throw FlotillaError(.invalidArgument, mistake.description) }
        guard Set(all).count == all.count, all.count <= Limits.members, all.contains(own) else {
            throw FlotillaError(
                .invalidArgument,
                "the addresses \(addresses) must be distinct, include \(own), and number at most \(Limits.members)")
        }
        func name(_ address: NodeAddress) throws -> NodeName { try NodeName("\(address)".replacing(":", with: "-")) }
        var configuration = NodeConfiguration(name: try name(own), listen: own, dataDirectory: directory)
        if own.port == 0, all.count == 1 {
            let reserved = try ReservedPort(on: own.host)
            (own, all) = (reserved.address, [reserved.address])
            let checksum = Array(directory.utf8).withUnsafeBytes { Checksum.crc32c($0) }
            configuration.name = try NodeName("local-\(String(checksum, radix: 16))")
            configuration.listen = own
            configuration.reservedPort = reserved
        }
        configuration.advertise = own
        try configuration.readSecurity(from: ProcessInfo.processInfo.environment)
        configure(&configuration)
        if configuration.reservedPort?.address != configuration.listen { configuration.reservedPort = nil }
        guard configuration.listen.port > 0, all.allSatisfy({ $0.port > 0 }) else {
            throw FlotillaError(
                .invalidArgument, "a node of a store with several nodes must listen on a fixed port, not port 0")
        }
        // Derive the peers' names from their addresses only if this node uses its default name. If the application
        // chooses node names, the peers' names are unknown until the peers respond.
        if configuration.name == (try name(own)), configuration.peers.isEmpty {
            configuration.peers = try all.filter { $0 != own }.map { (try name($0), $0) }
        }
        return (configuration, own, all)
    }

    /// Waits until the node is listening, and returns the address at which other nodes reach it.
    ///
    /// - Throws: The error that stopped the node, or `CancellationError`.
    public func address() async throws -> NodeAddress {
        _ = try await node.address()
        return founder.own
    }

    /// Returns a handle for the store.
    ///
    /// If the store runs another state machine, the handle's commands and queries throw `invalidArgument`.
    public func cluster<Machine: StateMachine>(of machine: Machine.Type = Machine.self) -> ClusterClient<Machine> {
        let names = machines.names(of: machine)
        let name = names.contains(founder.machine) ? founder.machine : names.first ?? String(reflecting: machine)
        return client.observedCluster(id, running: name)
    }

    /// A handle for a store that runs the default key-value state machine.
    public var keyValue: ClusterClient<KeyValue> { cluster() }

    /// Runs the node until a graceful shutdown, cancellation or a failure. Call this method only once.
    ///
    /// The service shuts down ``client`` before the node, so that locks and jobs are released without waiting for the
    /// session lease.
    ///
    /// - Throws: `StorageError` if the data directory is unusable, a setting is invalid or a write fails.
    ///   `FlotillaError` if the node cannot listen, or its store conflicts with the other nodes. Both types conform to
    ///   `FlotillaFailure`.
    public func run() async throws {
        // Use a detached task, so that the service group's graceful shutdown does not stop the node before the client.
        let running = Task.detached { [node] in try await node.run() }
        try await withThrowingTaskGroup(of: Bool.self) { group in
            group.addTask {
                try await running.value
                return true
            }
            group.addTask { [client] in
                // Ignore the error, which means that the task was cancelled. Cancellation also shuts the service down.
                try? await gracefulShutdown()
                await client.endSessions(timeout: .seconds(1))
                await client.shutdown()
                running.cancel()
                return false
            }
            group.addTask { [self] in
                // Ignore a failure to start the node here, because the group's first task throws that error.
                guard (try? await node.address()) != nil else { return false }
                do { try await founder.run() } catch is CancellationError {
                    // The service was stopped before the node had a store, which is not an error.
                } catch {
                    // Log the error before the node stops. Other services notice the stop first, and their errors would
                    // hide this error.
                    founder.logger.error("\(error)")
                    refusal.withLock { $0 = error }
                    throw error
                }
                return false
            }
            group.addTask { [node, id, client] in
                await NodeMetrics.report(node, of: id, through: client)
                return false
            }
            while let hasEnded = try await group.next(), !hasEnded {}
            group.cancelAll()
        }
    }

    /// Waits, without a timeout, until the node is ready to serve.
    ///
    /// The node is ready when the store has a leader, and the node's members of the store and of other clusters have
    /// caught up and become voters. In a rolling restart, wait for this call before you restart the next host. The log
    /// reports what the node is waiting for.
    ///
    /// - Returns: `true` if the node is ready, or `false` if a graceful shutdown began first.
    /// - Throws: The error that stopped the node, or `CancellationError`.
    @discardableResult
    public func waitUntilReady() async throws -> Bool {
        try await untilGracefulShutdown { try await self.pollForLeader() } != nil
    }

    /// Waits until the node is ready or a graceful shutdown begins.
    ///
    /// Use ``waitUntilReady()`` to distinguish these two cases.
    public func waitForLeader() async throws { try await waitUntilReady() }

    private func pollForLeader() async throws {
        var nextReport = ContinuousClock.now + .seconds(10)
        while true {
            // `address()` throws once the node has stopped. Report the store's error instead, if that error stopped the
            // node.
            do { _ = try await node.address() } catch { throw refusal.withLock { $0 } ?? error }
            let obstacle: String
            do { return try await client.checkServing(id, at: founder.door) } catch let error as FlotillaError {
                obstacle = error.message
            }
            if nextReport <= .now {
                founder.logger.notice("store \(id) is not ready: \(obstacle)")
                nextReport = .now + .seconds(60)
            }
            try await Task.sleep(for: .milliseconds(50))
        }
    }
}
