import Flotilla
import FlotillaClient
import FlotillaEmbedded
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaSecurity
import FlotillaWire
import Foundation
import Logging
import NIOCore
import TestSupport
import Testing

/// Tests a `StoreService` beside nodes and data that it has not created.
@Suite(.timeLimit(.minutes(1)), .realTime) struct EmbeddedClientTests {
    @Test func `a service opens a store that was started through the Store API`() async throws {
        let directory = NSTemporaryDirectory() + "flotilla-own-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let host = try await startNode(1, in: directory)
        try await put("a", "kept", host)
        try await host.stop()
        let service = try StoreService(in: "\(directory)/n1", id: "settings") { $0.name = host.store.node.name }
        let running = Task { try await service.run() }
        try await service.waitForLeader()
        #expect(try await service.keyValue.get("a")?.value == ByteBuffer(string: "kept"))
        running.cancel()
        try await running.value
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

        let old = try await startNode(1, in: directory)
        let name = try NodeName("n2")
        let new = try StoreService(in: "\(directory)/n2", id: "other") { configuration in
            (configuration.name, configuration.certsDirectory, configuration.tls) = (name, certificates, .accept)
            configuration.peers = [(name: old.store.node.name, address: old.store.node.address)]
        }
        let running = Task { try await new.run() }
        try await new.waitForLeader()
        let mixed = try ClusterName("mixed")
        _ = try await old.store.client.startCluster(mixed, machine: "counter", nodes: [old.store.node.name])
        #expect(try await new.client.cluster(mixed, of: Counter.self).process(Counter.Command(amount: 3)).reply == 3)
        running.cancel()
        try await running.value
        try await old.stop()
    }
}
