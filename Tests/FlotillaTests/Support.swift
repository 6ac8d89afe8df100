import Flotilla
import FlotillaKernel
import FlotillaNode
import Foundation
import Logging
import Synchronization

/// A real node that runs in the test process, on a port that the system chooses.
struct RunningNode {
    private let running: Task<Void, any Error>
    /// The node's address, as `host:port`.
    let endpoint: String

    /// Starts a node, and waits until it is listening.
    ///
    /// - Parameter lease: The node's default session lease.
    fileprivate static func start(in directory: String, lease: Duration) async throws -> RunningNode {
        var configuration = NodeConfiguration(
            name: try NodeName("n1"), listen: NodeAddress(host: "127.0.0.1", port: 0), dataDirectory: directory)
        configuration.kernel.sessionLease = lease
        var logger = Logger(label: "n1")
        logger.logLevel = .error
        let node = FlotillaNode(configuration: configuration, machines: .shipped, logger: logger)
        let running = Task { try await node.run() }
        return RunningNode(running: running, endpoint: "\(try await node.address())")
    }

    /// Stops the node. Does nothing if the node is already stopped.
    func stop() async throws {
        running.cancel()
        try await running.value
    }
}

/// Runs a test with a node and a connected client. First starts one cluster for each state machine in `machines`, named
/// after that state machine.
func withNode(
    _ machines: String..., lease: Duration = .seconds(60), _ body: (RunningNode, FlotillaClient) async throws -> Void
) async throws {
    let directory = NSTemporaryDirectory() + "flotilla-client-" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: directory) }
    let node = try await RunningNode.start(in: directory, lease: lease)
    let client = try await anotherClient(of: node)
    let result: Result<Void, any Error>
    do {
        for machine in machines {
            _ = try await client.startCluster(
                try ClusterName(machine), machine: machine, nodes: [try NodeName("n1")], timeout: .seconds(20))
        }
        result = .success(try await body(node, client))
    } catch { result = .failure(error) }
    await client.shutdown()
    try await node.stop()
    try result.get()
}

/// Connects a new client to the node, to simulate another process.
func anotherClient(of node: RunningNode) async throws -> FlotillaClient {
    var configuration = ClientConfiguration()
    configuration.timeout = .seconds(20)
    return try await FlotillaClient.connect(to: node.endpoint, configuration: configuration)
}

/// Runs `body`, and returns the `FlotillaError` that it throws, or `nil` if it throws no such error.
func failure(_ body: () async throws -> Void) async -> FlotillaError? {
    do { try await body() } catch { return error as? FlotillaError }
    return nil
}

/// The error for a condition that was not met in time. Tests also use it as an arbitrary error.
struct TooLate: Error, CustomStringConvertible {
    var description: String
}

/// Polls until a condition holds, and throws `TooLate` after 30 seconds.
func eventually(_ what: String, _ look: () async throws -> Bool) async throws {
    let deadline = ContinuousClock.now + .seconds(30)
    while try await !look() {
        guard deadline > .now else { throw TooLate(description: "not in time: \(what)") }
        // This sleep is only the polling interval.
        try await Task.sleep(for: .milliseconds(5))
    }
}

/// A thread-safe list in which several tasks record events in order.
final class Notes: Sendable {
    private let lines = Mutex<[String]>([])
    var all: [String] { lines.withLock { $0 } }
    func add(_ line: String) { lines.withLock { $0.append(line) } }
}
