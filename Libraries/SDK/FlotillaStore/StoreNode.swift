import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaText
import FlotillaWire
import Logging
import NIOCore
import Synchronization

/// A node that runs in this process, together with the store that the node hosts.
///
/// A store is a cluster that starts on a single node and grows as other nodes join:
///
/// ```swift
/// let local = try await StoreNode.start(in: "/var/lib/app", listen: NodeAddress("10.0.0.5:7401"))
/// if isFirstStart { try await local.store.join(NodeAddress("10.0.0.4:7401")) }
/// let values = local.store.client.cluster(local.store.id, of: KeyValue.self)
/// ```
///
/// - Important: Call `join` only when the node is new. The node remains a member across restarts. Joining at every
///   start is unsafe, because `join` discards the node's current store, and the other node may have lost its data
///   directory and started an empty store.
public final class StoreNode: Sendable {
    /// The store, accessed through this node.
    public let store: Store
    /// The embedded node. Use its `query` method to read the state of a state machine directly.
    public let node: FlotillaNode
    private let running: Task<Void, any Error>
    private let stopping = Atomic(false)

    private init(store: Store, node: FlotillaNode, running: Task<Void, any Error>) {
        self.store = store
        self.node = node
        self.running = running
    }

    /// Starts a node in this process, and starts a store on the node.
    ///
    /// An existing store keeps its data. If the data directory has no store, the call creates a store with this node as
    /// its only member.
    ///
    /// If this process already runs a store in the directory, the call returns the existing instance, and restarts the
    /// store if it was stopped. The existing node keeps its settings.
    ///
    /// - Parameters:
    ///   - directory: The node's data directory. The default is the environment variable `FLOTILLA_DATA_DIR` if set,
    ///     and otherwise `flotilla-NAME` in the current directory, where `NAME` is the node's name.
    ///   - listen: The address to listen on. Port 0 selects a free port. The default is `FLOTILLA_LISTEN` if set, and
    ///     otherwise `127.0.0.1:7401`. The node advertises this address to other nodes and to clients. If you listen on
    ///     `0.0.0.0`, set `advertise` in `configure`, and give each node a `name`.
    ///   - name: The name of the node. The default is `FLOTILLA_NAME` if set. Otherwise the name is derived from the
    ///     listen address, which must then never change.
    ///   - id: The name of the store. The default is `Store.defaultID()`.
    ///   - machines: The state machines that the node can run. The default is the built-in state machines.
    ///   - handlers: The functions that state machines can call with `Effects.call`, by name.
    ///   - machine: The registered name of the state machine for a new store.
    ///   - settings: The encoded configuration of the state machine for a new store.
    ///   - timeout: The time limit for starting the store and electing a leader. The default is 5 seconds. The call
    ///     also succeeds if the store is running but has no leader by then, because other members may not be up yet.
    ///     Use `store.waitForLeader` to wait for a leader.
    ///   - logger: The logger for the node's messages.
    ///   - configure: A closure that changes the node's other settings before the node starts.
    /// - Throws: `FlotillaError` with the code `invalidArgument` if an environment variable is invalid, or if this
    ///   process runs a store with a different name in the directory. Also the errors of `FlotillaNode.run` and
    ///   `Store.start`.
    public static func start(
        in directory: String? = nil, listen: NodeAddress? = nil, name: NodeName? = nil, id: ClusterName? = nil,
        machines: MachineRegistry = .shipped, handlers: [String: MachineHandler] = [:], machine: String = "kv",
        settings: ByteBuffer = ByteBuffer(), timeout: Duration? = nil, logger: Logger = Logger(label: "flotilla"),
        configure: (inout NodeConfiguration) -> Void = { _ in }
    ) async throws -> StoreNode {
        let defaults = StoreDefaults()
        for note in defaults.notes { logger.warning("\(VisibleText.line(note))") }
        var configuration = try defaults.configuration(name: name, listen: listen, directory: directory)
        configure(&configuration)
        let id = if let id { id } else { try Store.defaultID() }
        let node = FlotillaNode(configuration: configuration, machines: machines, handlers: handlers, logger: logger)
        let begin: @Sendable (Store) async throws -> Void = { store in
            do { try await store.start(machine: machine, settings: settings, timeout: timeout) } catch let error
                as FlotillaError where error.code == .noLeader
            {
                // Ignore a missing leader, because the other members may not be up yet.
            }
        }
        let place = RunningStores.place(of: configuration.dataDirectory)
        while true {
            let (starting, isOwn) = RunningStores.claim(place) { try await run(node, at: place, id, begin) }
            if isOwn {
                return try await withTaskCancellationHandler {
                    try await starting.value
                } onCancel: {
                    starting.cancel()
                }
            }
            // If the existing store failed to start or was stopping, it has released the directory by now, so claim it
            // again.
            guard case .success(let found) = await starting.result, await !found.isEnding() else { continue }
            guard found.store.id == id else {
                throw FlotillaError(
                    .invalidArgument, "this process runs store \(found.store.id) on \(place), and not \(id)")
            }
            try await begin(found.store)
            return found
        }
    }

    /// Runs a node in an unstructured task, and starts the store on the node.
    private static func run(
        _ node: FlotillaNode, at place: String, _ id: ClusterName, _ begin: (Store) async throws -> Void
    ) async throws -> StoreNode {
        let running = Task {
            defer { RunningStores.leave(place) }
            try await node.run()
        }
        do {
            var settings = ClientConfiguration()
            settings.certsDirectory = node.configuration.certsDirectoryInUse
            settings.takesPlainNodes = node.configuration.takesPlainNodes
            let store = try await Store.connect(to: try await node.address(), id: id, configuration: settings)
            do { try await begin(store) } catch {
                await store.shutdown()
                throw error
            }
            return StoreNode(store: store, node: node, running: running)
        } catch {
            running.cancel()
            _ = await running.result
            throw error
        }
    }

    /// Returns whether `stop` has been called. If so, first waits until the node has stopped.
    private func isEnding() async -> Bool {
        guard stopping.load(ordering: .relaxed) else { return false }
        _ = await running.result
        return true
    }

    /// Shuts down the store's client and stops the node.
    ///
    /// All callers of `start` with the same directory share one instance, so the node stops for all of them.
    ///
    /// - Throws: The node's error, if the node failed before or during the shutdown.
    public func stop() async throws {
        stopping.store(true, ordering: .relaxed)
        await store.shutdown()
        running.cancel()
        try await running.value
    }
}
