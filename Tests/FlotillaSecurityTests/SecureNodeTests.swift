import FlotillaClient
import FlotillaMachines
import FlotillaNode
import FlotillaSecurity
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests connections between real nodes and clients, with and without certificates.
@Suite(.timeLimit(.minutes(2)), .realTime, .serialized) struct SecureNodeTests {
    private func stage(_ name: String) throws -> CertificateStage {
        let stage = try CertificateStage()
        try stage.write(name)
        return stage
    }

    @Test func `commands and large values work over TLS connections`() async throws {
        let stage = try stage("node/n1")
        let node = try await SecureNode.start("n1", stage)
        let client = try await node.client(try stage.certificate(of: "client/app"))
        let name = try ClusterName("kv")
        _ = try await client.startCluster(name, machine: "kv", nodes: [node.name])
        let store = client.cluster(name, of: KeyValue.self)
        let value = ByteBuffer(repeating: 7, count: 3 << 20)
        _ = try await store.process(.put(KeyValue.Key("long"), value, ifIndex: nil))
        let overview = try await client.overview()
        #expect(overview.values.first { $0.name == "plain_connections" }?.value == 0)
        #expect(overview.values.contains { $0.name == "certificate_expiry_timestamp_seconds" && $0.value > 0 })
        await client.shutdown()
        try await node.stop()
    }

    @Test func `a client immediately gets the reason why it cannot connect`() async throws {
        let stage = try stage("node/n1")
        let (strict, plain) = (try await SecureNode.start("n1", stage), try await SecureNode.start("n2", nil))
        let app = try stage.certificate(of: "client/app")
        let began = ContinuousClock.now
        #expect(
            try await strict.refusal(of: nil)?.contains("node n1 takes encrypted connections only: set certs-dir")
                == true)
        #expect(
            try await plain.refusal(of: app)?.contains(
                "\(plain.address) does not speak TLS: set certs-dir there, or leave it out here") == true)
        // This client trusts the node's CA, but the node does not trust the client's CA.
        let other = try CertificateStage()
        try other.authority.issue(CertifiedName("client/app"), hosts: [], days: 1).write(
            to: other.path, authorities: stage.authority.certificate.pem + other.authority.certificate.pem)
        #expect(
            try await strict.refusal(of: other)?.contains(
                "does not accept the certificate of client/app: it does not know its authority") == true)
        #expect(
            try await strict.refusal(of: self.stage("client/app"))?.contains(
                "the certificate of \(strict.address) is from an authority that is not in") == true)
        #expect(ContinuousClock.now - began < .seconds(30), "one of them has waited for its deadline")
        try await strict.stop()
        try await plain.stop()
    }

    @Test func `a node in the TLS mode accept allows both plaintext and TLS clients`() async throws {
        let stage = try stage("node/n1")
        let node = try await SecureNode.start("n1", stage, tls: .accept)
        #expect(try await node.refusal(of: nil) == nil)
        #expect(try await node.refusal(of: stage.certificate(of: "client/app")) == nil)
        try await node.stop()
    }

    @Test(arguments: [TLSMode.off, .accept, .require], [TLSMode.off, .accept, .require])
    func `two nodes connect unless one requires TLS and the other has TLS off`(
        first: TLSMode, second: TLSMode
    ) async throws {
        let stage = try stage("node/n1")
        let one = try await SecureNode.start("n1", stage, tls: first)
        let two = try await SecureNode.start("n2", stage.certificate(of: "node/n2"), tls: second, peers: [one])
        let client = try await one.client(first == .off ? nil : stage.certificate(of: "client/app"))
        let areApart = Set([first, second]) == [.off, .require]
        // Wait for a refused attempt, because the nodes are also apart before they have tried to connect. Only a
        // listening node that requires TLS logs the refusal at once.
        if areApart, first == .require { try await one.log.wait(for: "it is not encrypted") }
        let deadline = ContinuousClock.now + (areApart ? .seconds(2) : .seconds(60))
        var isUp = false
        while !isUp, ContinuousClock.now < deadline {
            isUp = try await client.overview().peers.contains { $0.name == two.name && $0.isUp }
            try await Task.sleep(for: .milliseconds(20))
        }
        #expect(isUp == !areApart)
        await client.shutdown()
        try await two.stop()
        try await one.stop()
    }

    @Test func `nodes in the TLS mode accept connect even with untrusted certificates`() async throws {
        let one = try await SecureNode.start("n1", stage("node/n1"), tls: .accept)
        // The second node's certificate is from a different CA, so neither node trusts the other.
        let two = try await SecureNode.start("n2", stage("node/n2"), tls: .accept, peers: [one])
        let client = try await one.client(nil)
        let deadline = ContinuousClock.now + .seconds(30)
        var isUp = false
        while !isUp, ContinuousClock.now < deadline {
            isUp = try await client.overview().peers.contains { $0.name == two.name && $0.isUp }
            try await Task.sleep(for: .milliseconds(20))
        }
        #expect(isUp)
        await client.shutdown()
        try await two.stop()
        try await one.stop()
    }

    @Test func `the access file determines a client's permissions`() async throws {
        let stage = try stage("node/n1")
        try stage.put("client/app write kv\nclient/ops admin *\n", "access")
        let node = try await SecureNode.start("n1", stage, access: "\(stage.path)/access")
        let (kv, other) = (try ClusterName("kv"), try ClusterName("other"))
        let ops = try await node.client(stage.certificate(of: "client/ops"))
        for name in [kv, other] { _ = try await ops.startCluster(name, machine: "counter", nodes: [node.name]) }
        let app = try await node.client(stage.certificate(of: "client/app"))
        #expect(try await app.cluster(kv, of: Counter.self).process(Counter.Command(amount: 3)).reply == 3)
        await #expect {
            _ = try await app.cluster(other, of: Counter.self).process(Counter.Command(amount: 3))
        } throws: { error in
            (error as? FlotillaError)?.code == .forbidden
        }
        #expect(
            try await node.refusal(of: stage.certificate(of: "client/x"))?.contains(
                "the access file of node n1 gives client/x no permissions") == true)
        await app.shutdown()
        await ops.shutdown()
        try await node.stop()
    }

    @Test func `a node refuses to start with inconsistent TLS settings`() async throws {
        let stage = try stage("node/n2")
        func reason(_ stage: CertificateStage?, tls: TLSMode? = nil, access: String? = nil) async throws -> String? {
            do {
                try await SecureNode.start("n1", stage, tls: tls, access: access).stop()
                return nil
            } catch let error as StorageError where error.code == .setting { return error.message }
        }
        #expect(
            try await reason(stage)
                == "certs-dir: \(stage.path)/tls.crt is the certificate of node/n2, and this is node n1")
        #expect(try await reason(nil, tls: .accept) == "tls is accept, which needs certs-dir")
        #expect(
            try await reason(nil, access: "x")
                == "access-file gives permissions to certificates, so it needs certs-dir")
    }
}
