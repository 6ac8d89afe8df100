import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaSecurity
import FlotillaStore
import FlotillaWire
import Foundation
import Logging
import NIOCore
import TestSupport
import Testing

/// Tests `FlotillaNode.makeClient`, which connects a client to a node in the same process.
@Suite(.timeLimit(.minutes(1)), .realTime) struct NodeClientTests {
    @Test func `makeClient returns a connected client without the caller knowing the node's port`() async throws {
        let directory = NSTemporaryDirectory() + "flotilla-own-" + UUID().uuidString
        // Remove the directory, because the test run fails if it leaves temporary files behind.
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var logger = Logger(label: "n1")
        logger.logLevel = .error
        let node = FlotillaNode(
            configuration: NodeConfiguration(
                name: try NodeName("n1"), listen: NodeAddress(host: "127.0.0.1", port: 0), dataDirectory: directory),
            machines: .shipped, logger: logger)
        // Call `makeClient` before the node runs, to check that the call waits for the node.
        let connecting = Task { try await node.makeClient() }
        let running = Task { try await node.run() }
        let client = try await connecting.value
        #expect(client.configuration.home == node.configuration.name)
        let name = try ClusterName("own")
        _ = try await client.startCluster(name, machine: "counter", nodes: [node.configuration.name])
        let counter = client.cluster(name, of: Counter.self)
        #expect(try await counter.process(Counter.Command(amount: 3), replyFrom: .local).reply == 3)
        #expect(try await node.query(name, of: Counter.self) { $0.answer(Nothing(), at: $1) } == 3)
        await client.shutdown()
        running.cancel()
        try await running.value
    }

    private func node(
        _ name: String, in directory: String, _ configure: (inout NodeConfiguration) -> Void = { _ in }
    ) throws -> FlotillaNode {
        var configuration = NodeConfiguration(
            name: try NodeName(name), listen: NodeAddress(host: "127.0.0.1", port: 0),
            dataDirectory: "\(directory)/\(name)")
        configure(&configuration)
        var logger = Logger(label: name)
        logger.logLevel = .error
        return FlotillaNode(configuration: configuration, machines: .shipped, logger: logger)
    }

    /// While a fleet migrates to TLS, its nodes get their certificates one at a time.
    @Test func `the client of a node with optional TLS also reaches nodes without certificates`()
        async throws
    {
        let directory = NSTemporaryDirectory() + "flotilla-mixed-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let certificates = "\(directory)/certs"
        try FileManager.default.createDirectory(atPath: certificates, withIntermediateDirectories: true)
        let authority = try CertificateAuthority(days: 1)
        try authority.issue(CertifiedName("node/n2"), hosts: [], days: 1)
            .write(to: certificates, authorities: authority.certificate.pem)

        let old = try node("n1", in: directory)
        let oldRuns = Task { try await old.run() }
        let place = try await old.address()
        let new = try node("n2", in: directory) { configuration in
            configuration.certsDirectory = certificates
            configuration.tls = .accept
            configuration.peers = [(name: old.configuration.name, address: place)]
        }
        let newRuns = Task { try await new.run() }
        let (first, second) = (try await old.makeClient(), try await new.makeClient())
        let name = try ClusterName("mixed")
        _ = try await first.startCluster(name, machine: "counter", nodes: [old.configuration.name])
        let counter = second.cluster(name, of: Counter.self)
        #expect(try await counter.process(Counter.Command(amount: 3)).reply == 3)
        for client in [first, second] { await client.shutdown() }
        for running in [newRuns, oldRuns] {
            running.cancel()
            try await running.value
        }
    }
}
