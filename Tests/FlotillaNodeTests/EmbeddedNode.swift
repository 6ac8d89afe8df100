import FlotillaClient
import FlotillaMachine
import FlotillaNode
import FlotillaWire
import Foundation
import Logging

/// A node that runs in the test's process, on a port that the system chooses.
struct EmbeddedNode {
    let node: FlotillaNode
    let address: NodeAddress
    private let task: Task<Void, any Error>

    var name: NodeName { node.configuration.name }

    /// Starts a node with the given data directory, and waits until it accepts connections.
    static func start(
        _ name: String, in directory: String, machines: MachineRegistry, handlers: [String: MachineHandler] = [:]
    ) async throws -> EmbeddedNode {
        let node = try make(name, in: directory, machines: machines, handlers: handlers)
        let task = Task { try await node.run() }
        return EmbeddedNode(node: node, address: try await node.address(), task: task)
    }

    /// Creates a node without starting it.
    static func make(
        _ name: String, in directory: String, machines: MachineRegistry, handlers: [String: MachineHandler] = [:],
        _ configure: (inout NodeConfiguration) -> Void = { _ in }
    ) throws -> FlotillaNode {
        var configuration = NodeConfiguration(
            name: try NodeName(name), listen: NodeAddress(host: "127.0.0.1", port: 0), dataDirectory: directory)
        configure(&configuration)
        var logger = Logger(label: name)
        logger.logLevel = .error
        return FlotillaNode(configuration: configuration, machines: machines, handlers: handlers, logger: logger)
    }

    /// Stops the node without waiting for it.
    func askToStop() { task.cancel() }

    /// Waits until the node has stopped, and rethrows any error with which it failed.
    func ended() async throws { try await task.value }
}
