import FlotillaClient
import FlotillaEmbedded
import FlotillaMachines
import FlotillaNode
import FlotillaTestNode
import FlotillaWire
import Foundation
import Logging
import NIOCore
import Synchronization

/// Collects the log messages of the services under test.
final class LoggedLines: Sendable {
    private let lines = Mutex<[String]>([])

    var all: [String] { lines.withLock { $0 } }

    func add(_ line: String) { lines.withLock { $0.append(line) } }

    func removeAll() { lines.withLock { $0.removeAll() } }

    func contain(_ texts: String...) -> Bool {
        lines.withLock { lines in lines.contains { line in texts.allSatisfy { line.contains($0) } } }
    }
}

struct LoggedLinesHandler: LogHandler {
    let lines: LoggedLines
    var metadata: Logger.Metadata = [:]
    var logLevel = Logger.Level.notice

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) { lines.add("\(event.message)") }
}

/// Simulates an application that runs on several hosts, with one `StoreService` for each host in the test process.
final class Fleet {
    let addresses: [String]
    let log = LoggedLines()
    let directory = NSTemporaryDirectory() + "flotilla-services-" + UUID().uuidString
    private var running: [Int: (service: StoreService, task: Task<Void, any Error>)] = [:]

    private init(_ count: Int) throws { addresses = try FreePorts.find(count).map { "127.0.0.1:\($0)" } }

    /// Runs a test with `count` simulated hosts, whose services are not started yet, and cleans up afterwards.
    static func run(_ count: Int, _ test: (Fleet) async throws -> Void) async throws {
        let fleet = try Fleet(count)
        let result: Result<Void, any Error>
        do { result = .success(try await test(fleet)) } catch { result = .failure(error) }
        for number in fleet.running.keys.sorted() { try await fleet.stop(number) }
        try? FileManager.default.removeItem(atPath: fleet.directory)
        try result.get()
    }

    subscript(number: Int) -> StoreService {
        guard let service = running[number]?.service else { preconditionFailure("machine \(number) does not run") }
        return service
    }

    func start(_ numbers: Int...) throws {
        for number in numbers {
            let logger = Logger(label: "machine") { [log] _ in LoggedLinesHandler(lines: log) }
            let service = try StoreService(
                at: addresses[number], among: addresses, in: "\(directory)/\(number)", id: "settings", logger: logger)
            running[number] = (service, Task { try await service.run() })
        }
    }

    func stop(_ numbers: Int...) async throws {
        for number in numbers {
            guard let (_, task) = running.removeValue(forKey: number) else { continue }
            task.cancel()
            try await task.value
        }
    }

    func loseDisk(of number: Int) throws { try FileManager.default.removeItem(atPath: "\(directory)/\(number)") }
}

extension StoreService {
    func put(_ key: String, _ value: String) async throws {
        let command = KeyValue.Command.put(KeyValue.Key(key), ByteBuffer(string: value), ifIndex: nil)
        _ = try await keyValue.process(command, timeout: .seconds(20))
    }

    func get(_ key: String) async throws -> String? {
        let answer = try await keyValue.query(.get(KeyValue.Key(key)), timeout: .seconds(20))
        guard case .item(let item) = answer else { return nil }
        return String(buffer: item.value)
    }

    /// Returns the store's voters, sorted by name.
    func voters() async throws -> [ServerID] {
        try await keyValue.members(timeout: .seconds(20)).configuration.members.filter(\.isVoter).map(\.id).sorted()
    }

    /// Returns whether the node hosts no member of any cluster.
    func isEmpty() async throws -> Bool {
        try await client.overview(at: try await node.address()).servers.isEmpty
    }
}

/// Polls until a condition holds, and throws after 40 seconds.
func eventually(_ what: String, _ holds: () async throws -> Bool) async throws {
    let deadline = ContinuousClock.now + .seconds(40)
    while try await !holds() {
        guard ContinuousClock.now < deadline else { throw NotInTime(description: what) }
        try await Task.sleep(for: .milliseconds(20))
    }
}

struct NotInTime: Error, CustomStringConvertible {
    var description: String
}
