import FlotillaNode
import FlotillaWire
import Foundation
import TestSupport
import Testing

@testable import FlotillaEmbedded

@Suite(.timeLimit(.minutes(1)), .realTime) struct SecuritySettingsTests {
    @Test func `an embedded node reads the security variables of flotilla-node`() throws {
        var configuration = NodeConfiguration(
            name: try NodeName("n1"), listen: NodeAddress(host: "127.0.0.1", port: 1), dataDirectory: "/data")
        try configuration.readSecurity(from: [
            "FLOTILLA_CERTS_DIR": "/certs", "FLOTILLA_ACCESS_FILE": "/access", "FLOTILLA_TLS": "Accept\r",
        ])
        #expect(configuration.certsDirectory == "/certs" && configuration.accessFile == "/access")
        #expect(configuration.tls == .accept)
        #expect(throws: FlotillaError.self) { try configuration.readSecurity(from: ["FLOTILLA_TLS": "yes"]) }
    }

    @Test func `a store on a network address does not start without certificates`() async throws {
        let directory = NSTemporaryDirectory() + "flotilla-open-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let error = await #expect(throws: (any Error).self) {
            try await StoreService(at: "192.0.2.1:7401", in: directory).run()
        }
        let text = String(describing: error)
        #expect(text.contains("FLOTILLA_CERTS_DIR") && text.contains("FLOTILLA_TLS=off"), "\(text)")
    }
}
