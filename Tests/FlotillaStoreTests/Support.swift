import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation
import Logging
import NIOCore

/// Runs a test with `count` nodes, each with its own empty store, and stops the nodes afterwards.
func withNodes(_ count: Int, _ body: ([StoreHost]) async throws -> Void) async throws {
    let directory = NSTemporaryDirectory() + "flotilla-stores-" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: directory) }
    var nodes: [StoreHost] = []
    for number in 1...count { nodes.append(try await startNode(number, in: directory)) }
    let result: Result<Void, any Error>
    do { result = .success(try await body(nodes)) } catch { result = .failure(error) }
    for node in nodes { try await node.stop() }
    try result.get()
}

/// Starts a node with a store.
func startNode(
    _ number: Int, in directory: String, id: String = "settings",
    listen: NodeAddress = NodeAddress(host: "127.0.0.1", port: 0), timeout: Duration = .seconds(20)
) async throws -> StoreHost {
    var logger = Logger(label: "n\(number)")
    logger.logLevel = .error
    return try await StoreHost.start(
        in: "\(directory)/n\(number)", listen: listen, name: try NodeName("n\(number)"), id: try ClusterName(id),
        timeout: timeout, logger: logger)
}

/// Runs `body`, and returns the code of the `FlotillaError` that it throws, or `nil` if it throws no such error.
func code(_ body: () async throws -> Void) async -> FlotillaError.Code? {
    do { try await body() } catch { return (error as? FlotillaError)?.code }
    return nil
}

func values(of node: StoreHost) -> ClusterClient<KeyValue> {
    node.store.client.cluster(node.store.id, of: KeyValue.self)
}

func put(_ key: String, _ value: String, _ node: StoreHost) async throws {
    let command = KeyValue.Command.put(KeyValue.Key(key), ByteBuffer(string: value), ifIndex: nil)
    _ = try await values(of: node).process(command, timeout: .seconds(20))
}

func get(_ key: String, _ node: StoreHost) async throws -> String? {
    let answer = try await values(of: node).query(.get(KeyValue.Key(key)), timeout: .seconds(20))
    guard case .item(let row) = answer else { return nil }
    return String(buffer: row.value)
}
