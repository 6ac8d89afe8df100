import FlotillaClient
import FlotillaNode
import FlotillaSecurity
import FlotillaWire
import Foundation
import TestSupport
import Testing
import X509

/// Tests that both sides of a refused connection log the cause.
@Suite(.timeLimit(.minutes(2)), .realTime, .serialized) struct RefusalLogTests {
    private typealias Made = ForeignCertificate
    private let day = ForeignCertificate.day

    @Test func `both nodes log the reason when one rejects the other's certificate`() async throws {
        let (root, other) = (try Made.authority("Root"), try Made.authority("Other"))
        let stages = [
            try CertificateStage(root.issue("node/n1"), trusting: [root]),
            try CertificateStage(other.issue("node/n2"), trusting: [root, other]),
        ]
        let one = try await SecureNode.start("n1", stages[0])
        let two = try await SecureNode.start("n2", stages[1], peers: [one])
        try await two.log.wait(
            for:
                "refused by node n1: \(one.address) does not accept the certificate of node/n2: it does not know its authority"
        )
        try await one.log.wait(
            for: "its certificate for node/n2 is from 'CN=Other', and comes with no valid chain to an authority in "
                + "\(stages[0].path)/ca.crt")
        try await two.stop()
        try await one.stop()
    }

    @Test func `both sides report a root CA that has expired only in the node's CA file`() async throws {
        let (root, old) = (try Made.authority("Root"), try Made.authority("Clients", valid: -2 * day...(-day)))
        let new = try Made.authority("Clients", prolonging: old)
        let stage = try CertificateStage(root.issue(), trusting: [root, old])
        let node = try await SecureNode.start("n1", stage)
        let refusal = try await node.refusal(of: CertificateStage(new.issue("client/app"), trusting: [root, new]))
        #expect(refusal?.contains("its authority has expired in ca.crt there") == true, "\(refusal ?? "")")
        try await node.log.wait(
            for: "its certificate for client/app is from the authority 'CN=Clients', which expired on \(old.expiry.day)"
        )
        try await node.stop()
    }

    @Test func `a client logs one node's refusal once, even though another node serves it`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        let (strict, open) = (try await SecureNode.start("n1", stage), try await SecureNode.start("n2", nil))
        let log = LoggedLines()
        var configuration = ClientConfiguration()
        configuration.logger = log.logger
        let client = try await FlotillaClient.connect(to: [strict.address, open.address], configuration: configuration)
        try await log.wait(for: "is refused: node n1 takes encrypted connections only: set certs-dir")
        while strict.log.all.count(where: { $0.contains("it is not encrypted") }) < 3 {
            try await Task.sleep(for: .milliseconds(10))
        }
        #expect(log.all.count { $0.contains("is refused") } == 1)
        await client.shutdown()
        try await strict.stop()
        try await open.stop()
    }

    @Test(arguments: [
        (TLSMode.off, "certs-dir and access-file have no effect"), (.accept, "access-file is only tried"),
    ])
    func `a node logs that its access file is not enforced`(mode: TLSMode, words: String) async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        try stage.put("client/ops admin *\n", "access")
        let node = try await SecureNode.start("n1", stage, tls: mode, access: "\(stage.path)/access")
        try await node.log.wait(for: "tls is \(mode), so \(words)")
        try await node.stop()
    }

    @Test func `a node starts with an expired CA, and reports it in its log and its metric`() async throws {
        let root = try Made.authority("Root")
        let issuing = try Made.authority("Issuing", by: root, valid: -2 * day...(-day))
        let stage = try CertificateStage(issuing.issue(), showing: [issuing], trusting: [root])
        let node = try await SecureNode.start("n1", stage, tls: .accept)
        try await node.log.wait(for: "the authority 'CN=Issuing', which expired on \(issuing.expiry.day)")
        let client = try await node.client(nil)
        let metric = try await client.overview().values.first { $0.name == "certificate_expiry_timestamp_seconds" }
        #expect(metric?.value == UInt64(issuing.expiry.timeIntervalSince1970))
        await client.shutdown()
        try await node.stop()
    }
}
