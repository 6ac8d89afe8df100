import FlotillaClient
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

/// A node in your own program, which forms one store with the same program on other machines.
///
/// ```swift
/// let hosts = ["app-1:7401", "app-2:7401", "app-3:7401"]
/// let store = try StoreService(at: "app-1:7401", among: hosts, in: "data", of: Seats.self)
/// try await ServiceGroup(services: [store], gracefulShutdownSignals: [.sigterm], logger: logger).run()
/// ```
///
/// - **Start**: a node goes on with the store on its disk. Otherwise it joins the store that another node of the list has. A new
///   store begins only when every other node has answered that it has none: one that is silent may have it, and the others may have
///   lost their disks. The log names the nodes that are missing. Nothing is ever discarded.
/// - **Metrics**: if the program has set up swift-metrics, it gets the values of the node every 10 seconds, under the names that
///   `flotilla-exporter` uses.
public final class StoreService: Service {
    /// A client of the store, and of all other clusters of its nodes. It works while the service runs.
    public let client: FlotillaClient
    /// The name of the store, and of its cluster.
    public let id: ClusterName
    /// The node. It also runs closures on the state of its state machines.
    public let node: FlotillaNode
    let founder: StoreFounder
    /// Whether `reset` has deleted the node's store.
    let wasReset = Atomic(false)
    /// Why the node can't have the store, once that has ended the service.
    private let refusal = Mutex<(any Error)?>(nil)
    private let machines: MachineRegistry

    /// Creates a node. Call `run`, or have a `ServiceGroup` call it.
    ///
    /// - Parameters:
    ///   - address: the address of this node, as `host:port`. Others reach it there, and it listens there. It must stay the same,
    ///     because the node is named after it. Some systems, such as Debian, resolve their own host name to 127.0.1.1, which others
    ///     can't reach: then set another `listen` in `configure`. With port 0, the default, the system chooses a port. That is
    ///     for a single node, as in a test; it is named after its directory.
    ///   - addresses: the addresses of all nodes that form the store, this one included. The same list on each. By default the
    ///     node is alone.
    ///   - directory: the node's data directory.
    ///   - id: the name of the store; `nil` for `Store.defaultID()`.
    ///   - machine: the name of the store's state machine.
    ///   - settings: the encoded configuration of a new store's state machine.
    ///   - machines: the state machines that the node can run; by default those that ship with Flotilla.
    ///   - handlers: the handlers that state machines can call, by name.
    ///   - client: the settings of `client`. Unless they say otherwise, it has the node's certificates and logger.
    ///   - configure: can change the other settings of the node.
    /// - Throws: `FlotillaError` with `invalidArgument`, or `NameError`, if an argument makes no sense.
    public init(
        at address: String = "127.0.0.1:0", among addresses: [String]? = nil, in directory: String, id: String? = nil,
        machine: String = "kv",
        settings: ByteBuffer = ByteBuffer(), machines: MachineRegistry = .shipped,
        handlers: [String: MachineHandler] = [:], logger: Logger = Logger(label: "flotilla"),
        client: ClientConfiguration = ClientConfiguration(), configure: (inout NodeConfiguration) -> Void = { _ in }
    ) throws {
        try machines.checkNames()
        let (configuration, own, all) = try Self.place(
            at: address, among: addresses ?? [address], in: directory, configure)
        // The program may have passed on these variables itself.
        let taken = [configuration.certsDirectory, configuration.accessFile, configuration.tls?.rawValue, directory]
        let environment = ProcessInfo.processInfo.environment.filter { !taken.contains($0.value) }
        for note in VariableReader.storeService.notes(on: environment) { logger.warning("\(VisibleText.line(note))") }
        self.machines = machines
        self.id = if let id { try ClusterName(id) } else { try Store.defaultID() }
        node = FlotillaNode(configuration: configuration, machines: machines, handlers: handlers, logger: logger)
        var client = client
        if client.logger.handler is SwiftLogNoOpLogHandler {
            client.logger = logger
            // The node logs connections and leaders itself.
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

    /// Creates a node whose store runs a state machine of your own. It is registered beside `machines`. Otherwise as the other
    /// initializer.
    public convenience init<Machine: StateMachine>(
        at address: String = "127.0.0.1:0", among addresses: [String]? = nil, in directory: String, id: String? = nil,
        of machine: Machine.Type, settings: ByteBuffer = ByteBuffer(), machines: MachineRegistry = .shipped,
        handlers: [String: MachineHandler] = [:], logger: Logger = Logger(label: "flotilla"),
        client: ClientConfiguration = ClientConfiguration(), configure: (inout NodeConfiguration) -> Void = { _ in }
    ) throws {
        var machines = machines
        if !machines.names(of: machine).contains(Machine.registryName) { machines.register(machine) }
        try self.init(
            at: address, among: addresses, in: directory, id: id, machine: Machine.registryName, settings: settings,
            machines: machines, handlers: handlers, logger: logger, client: client, configure: configure)
    }

    /// Makes the configuration of the node.
    ///
    /// - Returns: also its address and those of all nodes, with the port that the system has chosen.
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
        configure(&configuration)
        if configuration.reservedPort?.address != configuration.listen { configuration.reservedPort = nil }
        guard configuration.listen.port > 0, all.allSatisfy({ $0.port > 0 }) else {
            throw FlotillaError(
                .invalidArgument, "a node of a store with several nodes must listen on a fixed port, not port 0")
        }
        // If the program names its nodes itself, the names of the others are known only once they have answered.
        if configuration.name == (try name(own)), configuration.peers.isEmpty {
            configuration.peers = try all.filter { $0 != own }.map { (try name($0), $0) }
        }
        return (configuration, own, all)
    }

    /// The address at which others reach the node. Waits until it serves.
    ///
    /// - Throws: as `FlotillaNode.address`.
    public func address() async throws -> NodeAddress {
        _ = try await node.address()
        return founder.own
    }

    /// A client of the store's state machine. If that has another type, all commands and queries fail with `invalidArgument`.
    public func cluster<Machine: StateMachine>(of machine: Machine.Type = Machine.self) -> ClusterClient<Machine> {
        let names = machines.names(of: machine)
        let name = names.contains(founder.machine) ? founder.machine : names.first ?? String(reflecting: machine)
        return client.observedCluster(id, running: name)
    }

    /// A client of a store with keys and values, the default.
    public var keyValue: ClusterClient<KeyValue> { cluster() }

    /// Runs the node until the task is cancelled, the service group shuts down gracefully, or the node must stop. Sees to it
    /// that the node has the store. Can be called once.
    ///
    /// The client is shut down before the node, so that its sessions end at once, after the work under its locks. Otherwise
    /// its locks and jobs would stay taken until the lease ends.
    ///
    /// - Throws: what `FlotillaNode.run` throws; `FlotillaError` with `invalidArgument` if the node can't have a store
    ///   together with the others.
    public func run() async throws {
        // Detached, because the service group would stop the node before the client.
        let running = Task.detached { [node] in try await node.run() }
        try await withThrowingTaskGroup(of: Bool.self) { group in
            group.addTask {
                try await running.value
                return true
            }
            group.addTask { [client] in
                // An error means that the task was cancelled, which ends the service too.
                try? await gracefulShutdown()
                await client.endSessions(timeout: .seconds(1))
                await client.shutdown()
                running.cancel()
                return false
            }
            group.addTask { [self] in
                // If the node can't serve, the first task throws the reason.
                guard (try? await node.address()) != nil else { return false }
                do { try await founder.run() } catch is CancellationError {
                    // The service ends before the node has the store.
                } catch {
                    // Before the node stops: other services see that first, and their errors would hide this one.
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

    /// Waits until the store has a leader, and this node votes and has caught up in the store and in every other cluster that
    /// counts on it, however long that takes. So a rollout that waits for this on each host never takes a second vote away. The
    /// log says what is missing.
    ///
    /// Returns early if the service group shuts down gracefully. Otherwise a server that starts after this call, such as
    /// Hummingbird with `beforeServerStarts`, would keep the whole group from ending.
    ///
    /// - Throws: `CancellationError`, or the error that has ended the node.
    public func waitForLeader() async throws {
        do {
            try await cancelWhenGracefulShutdown { try await self.pollForLeader() }
        } catch is CancellationError where Task.isShuttingDownGracefully && !Task.isCancelled {}
    }

    private func pollForLeader() async throws {
        var nextReport = ContinuousClock.now + .seconds(10)
        while true {
            // Throws once the node has ended.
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
