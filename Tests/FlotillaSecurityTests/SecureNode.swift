import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaWire
import Foundation

/// A node that runs in the test's process, on a port that the operating system assigns.
struct SecureNode {
    let address: NodeAddress
    let name: NodeName
    let log: LoggedLines
    private let directory: String
    private let task: Task<Void, any Error>

    /// Starts a node, and waits until it accepts connections.
    ///
    /// - Parameters:
    ///   - stage: The node's certificate directory, or `nil` for a node without certificates.
    ///   - peers: The nodes to which the new node connects.
    static func start(
        _ name: String, _ stage: CertificateStage?, tls: TLSMode? = nil, access: String? = nil,
        peers: [SecureNode] = []
    ) async throws -> SecureNode {
        let directory = NSTemporaryDirectory() + "flotilla-secure-" + UUID().uuidString
        var configuration = NodeConfiguration(
            name: try NodeName(name), listen: NodeAddress(host: "127.0.0.1", port: 0), dataDirectory: directory,
            peers: peers.map { ($0.name, $0.address) })
        configuration.certsDirectory = stage?.path
        configuration.tls = tls
        configuration.accessFile = access
        let log = LoggedLines()
        let node = FlotillaNode(configuration: configuration, machines: .shipped, logger: log.logger)
        let task = Task { try await node.run() }
        return SecureNode(
            address: try await node.address(), name: configuration.name, log: log, directory: directory, task: task)
    }

    /// Stops the node and removes its data.
    func stop() async throws {
        task.cancel()
        try await task.value
        try FileManager.default.removeItem(atPath: directory)
    }

    /// Connects a client to the node.
    ///
    /// - Parameter stage: The client's certificate directory, or `nil` for a plaintext connection.
    func client(_ stage: CertificateStage?) async throws -> FlotillaClient {
        var configuration = ClientConfiguration()
        // Use a long timeout, so that tests can detect a client that times out instead of reporting a refusal
        // immediately.
        configuration.timeout = .seconds(40)
        configuration.certsDirectory = stage?.path
        return try await FlotillaClient.connect(to: [address], configuration: configuration)
    }

    /// Tries to connect a client, and returns the error message, or `nil` if the client connects.
    func refusal(of stage: CertificateStage?) async throws -> String? {
        do {
            await (try await client(stage)).shutdown()
            return nil
        } catch let error as FlotillaError { return error.message }
    }
}

extension CertificateStage {
    /// Returns a new certificate directory for `name`, with a certificate from the same CA.
    func certificate(of name: String) throws -> CertificateStage {
        let stage = try CertificateStage(authority: authority)
        try stage.write(name)
        return stage
    }
}
