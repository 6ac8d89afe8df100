import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaWire
import Logging
import NIOCore

/// A node in the test process, and the store that the node hosts.
struct StoreHost: Sendable {
    let store: Store
    let node: FlotillaNode
    private let running: Task<Void, any Error>

    /// Starts a node, and opens or creates its store. Also succeeds if an existing store has no leader in time.
    static func start(
        in directory: String, listen: NodeAddress, name: NodeName, id: ClusterName,
        machines: MachineRegistry = .shipped,
        handlers: [String: MachineHandler] = [:], machine: String = "kv", settings: ByteBuffer = ByteBuffer(),
        timeout: Duration, logger: Logger
    ) async throws -> StoreHost {
        let node = FlotillaNode(
            configuration: NodeConfiguration(name: name, listen: listen, dataDirectory: directory), machines: machines,
            handlers: handlers, logger: logger)
        let running = Task { try await node.run() }
        let store = try await Store.connect(to: try await node.address(), id: id)
        do { try await store.start(machine: machine, settings: settings, timeout: timeout) } catch {
            guard (error as? FlotillaError)?.code == .noLeader else {
                try await StoreHost(store: store, node: node, running: running).stop()
                throw error
            }
        }
        return StoreHost(store: store, node: node, running: running)
    }

    func stop() async throws {
        await store.shutdown()
        running.cancel()
        try await running.value
    }
}
