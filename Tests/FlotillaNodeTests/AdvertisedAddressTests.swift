import FlotillaMachine
import FlotillaNode
import FlotillaWire
import Foundation
import InMemoryLogging
import Logging
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(1)), .realTime) struct AdvertisedAddressTests {
    @Test(arguments: [("0.0.0.0", true), ("::", true), ("10.0.0.0", false)])
    func `a node that advertises a wildcard address starts with a warning`(host: String, warns: Bool) async throws {
        let path = NSTemporaryDirectory() + "flotilla-advertise-" + UUID().uuidString
        // Remove the directory, because leftover temporary files fail the test run.
        defer { try? FileManager.default.removeItem(atPath: path) }
        var configuration = NodeConfiguration(
            name: try NodeName("n1"), listen: NodeAddress(host: "127.0.0.1", port: 0), dataDirectory: path)
        configuration.advertise = NodeAddress(host: host, port: 1)
        let log = InMemoryLogHandler()
        let node = FlotillaNode(
            configuration: configuration, machines: MachineRegistry(), logger: Logger(label: "n1") { _ in log })
        let running = Task { try await node.run() }
        _ = try await node.address()
        #expect(log.entries.contains { $0.level == .warning && "\($0.message)".contains("'advertise'") } == warns)
        running.cancel()
        try await running.value
    }
}
