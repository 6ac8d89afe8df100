import FlotillaMachine
import FlotillaNode
import FlotillaWire
import Foundation
import InMemoryLogging
import Logging
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests the audit messages that a node logs for requests that change something.
@Suite(.timeLimit(.minutes(1)), .realTime) struct AuditLogTests {
    /// Such a request has no effect and so needs no permission. If it were logged, any client could flood the node's
    /// log output.
    @Test func `a request for a member that the node does not host produces no audit message`() async throws {
        let path = NSTemporaryDirectory() + "flotilla-audit-" + UUID().uuidString
        // Remove the directory, because leftover temporary files fail the test run.
        defer { try? FileManager.default.removeItem(atPath: path) }
        let log = InMemoryLogHandler()
        let node = FlotillaNode(
            configuration: NodeConfiguration(
                name: try NodeName("n1"), listen: NodeAddress(host: "127.0.0.1", port: 0), dataDirectory: path),
            machines: MachineRegistry(), logger: Logger(label: "n1") { _ in log })
        let running = Task { try await node.run() }
        let address = try await node.address()
        let client = try await FlotillaClient.connect(to: [address])
        let deadline = client.deadline(.seconds(30))
        await #expect {
            _ = try await client.send(.triggerElection(ServerUID(high: 1, low: 2)), to: address, deadline)
        } throws: { error in
            (error as? FlotillaError)?.code == .unknownServer
        }
        let meeting = ClientRequest.meetNode(node.configuration.name, address, timeoutMilliseconds: 1_000)
        #expect(try await client.send(meeting, to: address, deadline) == .done)
        // Send another request to wait for the log message. A node logs a request after responding to it, and before
        // responding to the next request.
        _ = try await client.send(.listNodes(after: nil), to: address, deadline)
        let asked = log.entries.map(\.message.description).filter { $0.contains(" asks for ") }
        #expect(asked.count == 1 && asked[0].contains(" asks for meetNode"), "\(asked)")
        await client.shutdown()
        running.cancel()
        try await running.value
    }
}
