import FlotillaClient
import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaWire
import Foundation
import Halls
import Logging

/// Three nodes that run in this process, each with its own data directory, and a client that is connected to them.
package struct ThreeNodes: Sendable {
    package let client: FlotillaClient
    package let addresses: [NodeAddress]
    package let nodes: [FlotillaNode]
    private let directory: String
    private let running: [Task<Void, any Error>]

    /// Starts three nodes, runs `body`, and stops the nodes.
    ///
    /// - Parameter directory: The parent of the nodes' data directories. It must be on a real disk, and is deleted
    ///   afterwards.
    package static func run<Value: Sendable>(
        in directory: String, machines: MachineRegistry = .shipped, compares: Bool = true, machineThreads: Int = 0,
        _ body: @Sendable (ThreeNodes) async throws -> Value
    ) async throws -> Value {
        let nodes = try await ThreeNodes(in: directory, machines, compares: compares, machineThreads: machineThreads)
        do {
            let value = try await body(nodes)
            try await nodes.end()
            return value
        } catch {
            // Ignore a failure to stop the nodes, because the original error is more informative.
            try? await nodes.end()
            throw error
        }
    }

    private init(in directory: String, _ machines: MachineRegistry, compares: Bool, machineThreads: Int) async throws {
        var machines = machines
        machines.register(HallByHand.self, as: "by-hand")
        machines.register(CodableHall.self, as: "codable")
        machines.register(SlowMachine.self, as: "slow")
        machines.register(Counter.self, as: "counter")
        var logger = Logger(label: "benchmark")
        logger.logLevel = .warning
        var running: [Task<Void, any Error>] = []
        var nodes: [FlotillaNode] = []
        var addresses: [NodeAddress] = []
        for name in try Self.names() {
            var configuration = NodeConfiguration(
                name: name, listen: NodeAddress(host: "127.0.0.1", port: 0), dataDirectory: "\(directory)/\(name)")
            if !compares { configuration.kernel.comparedEntries = 0 }
            configuration.kernel.machineThreads = machineThreads
            let node = FlotillaNode(configuration: configuration, machines: machines, logger: logger)
            nodes.append(node)
            running.append(Task { try await node.run() })
            addresses.append(try await node.address())
        }
        self.directory = directory
        self.nodes = nodes
        self.running = running
        self.addresses = addresses
        client = try await FlotillaClient.connect(to: addresses)
        // Connect every pair of nodes, because the client may ask any node to start a cluster on all three nodes.
        for (place, name) in try Self.names().enumerated() {
            for (other, address) in zip(try Self.names(), addresses).dropFirst(place + 1) {
                try await client.introduce(name, to: other, at: address)
            }
        }
    }

    private static func names() throws -> [NodeName] { try ["n1", "n2", "n3"].map { try NodeName($0) } }

    /// Starts a cluster with a member on each of the three nodes. The cluster's name defaults to `machine`.
    package func start<Machine: StateMachine>(
        _ machine: String, as name: String? = nil, of type: Machine.Type
    ) async throws -> ClusterClient<Machine> {
        let name = try ClusterName(name ?? machine)
        _ = try await client.startCluster(name, machine: machine, nodes: try Self.names(), timeout: .seconds(20))
        return client.cluster(name, running: machine, of: type)
    }

    private func end() async throws {
        await client.shutdown()
        for task in running { task.cancel() }
        for task in running { try await task.value }
        try FileManager.default.removeItem(atPath: directory)
    }
}
