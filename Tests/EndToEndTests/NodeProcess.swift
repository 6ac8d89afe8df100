import FlotillaWire
import Foundation
import Synchronization
import Testing

#if canImport(Glibc)
    import Glibc
#endif

/// Where the binaries are that the tests run: what `FLOTILLA_BIN` names, or beside the tests themselves.
enum Binaries {
    static let directory = ProcessInfo.processInfo.environment["FLOTILLA_BIN"].map { URL(filePath: $0) } ?? built

    /// Where the tests are, and the programs that were built with them.
    static let built = URL(filePath: CommandLine.arguments[0]).resolvingSymlinksInPath().deletingLastPathComponent()

    /// One of the programs of this package by its name; one of the system's by its path.
    static func path(_ name: String) -> URL {
        name.hasPrefix("/") ? URL(filePath: name) : directory.appending(path: name)
    }

    /// Where the sources are.
    static var repository: URL {
        URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    }
}

/// Something did not come about before its deadline, or a process could not be run.
struct EndToEndError: Error, CustomStringConvertible {
    let description: String
    init(_ description: String) { self.description = description }
}

/// Waits until something holds: looks again and again, at most until the deadline.
func eventually<Value>(
    within seconds: Double = 30, _ what: String, _ look: () async throws -> Value?
) async throws -> Value {
    let deadline = ContinuousClock.now + .seconds(seconds)
    var last: (any Error)?
    while ContinuousClock.now < deadline {
        do { if let value = try await look() { return value } } catch let error as EndToEndError {
            throw error
        } catch { last = error }
        // Between two looks only; what is waited for is the condition.
        try await Task.sleep(for: .milliseconds(10))
    }
    throw EndToEndError("\(what): not within \(seconds) s\(last.map { " (\($0))" } ?? "")")
}

/// One `flotilla-node` process.
final class NodeProcess: Sendable {
    let name: String
    let port: UInt16
    let output: URL
    private let process: Mutex<Process>

    /// The nodes of the examples, which take no flags.
    private static let examples = ["SeatsNode"]

    /// Starts a node whose standard output and error go to files in `directory`.
    ///
    /// - Parameters:
    ///   - launcher: a command that replaces itself by the node's, which follows it, or variables for it.
    ///   - program: the node's, of those that the build makes.
    init(
        _ name: String, port: UInt16, dataDirectory: URL, directory: URL, peers: [(String, UInt16)],
        flags: [String] = [], launcher: [String] = [], program: String = "flotilla-node"
    ) throws {
        self.name = name
        self.port = port
        output = directory.appending(path: "\(name)-\(UUID().uuidString).out")
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments =
            launcher + [Binaries.path(program).path()]
            + (Self.examples.contains(program)
                ? [name, "127.0.0.1:\(port)", dataDirectory.path()] + peers.map { "\($0.0)=127.0.0.1:\($0.1)" }
                : ["--name", name, "--listen", "127.0.0.1:\(port)", "--data-dir", dataDirectory.path()]
                    + peers.flatMap { ["--peer", "\($0.0)=127.0.0.1:\($0.1)"] } + flags)
        try process.run(output: output)
        self.process = Mutex(process)
    }

    /// Everything that it has printed so far.
    var printed: String { (try? String(contentsOf: output, encoding: .utf8)) ?? "" }

    var isRunning: Bool { process.withLock { $0.isRunning } }

    /// Waits until the node has printed some text. A background thread writes its log lines, so they can come late.
    func prints(_ text: String) async throws {
        _ = try await eventually("\(text) from node \(name)") { printed.contains(text) ? true : nil }
    }

    /// Waits for the line that says that it serves.
    func ready() async throws {
        _ = try await eventually("node \(name) ready") { () -> Bool? in
            if self.printed.contains("ready \(self.name)") { return true }
            if !self.isRunning { throw EndToEndError("node \(self.name) ended: \(self.printed)") }
            return nil
        }
    }

    /// The bytes of its resident memory now, and the most since its start; 0 once it has ended.
    var memory: (now: Int, peak: Int) {
        let path = "/proc/\(process.withLock { $0.processIdentifier })/status"
        let lines = ((try? String(contentsOfFile: path, encoding: .utf8)) ?? "").split(separator: "\n")
        func bytes(_ name: String) -> Int {
            (lines.first { $0.hasPrefix(name) }.flatMap { Int($0.filter(\.isNumber)) } ?? 0) << 10
        }
        return (bytes("VmRSS"), bytes("VmHWM"))
    }

    /// Sends it a signal.
    func signal(_ signal: Int32) { process.withLock { $0.send(signal) } }

    /// Waits for its end and returns its status.
    @discardableResult
    func ended() async throws -> Int32 {
        _ = try await eventually("the end of node \(name)") { self.isRunning ? nil : true }
        return process.withLock { $0.terminationStatus }
    }

    /// Ends it at once, as a power cut would.
    func killed() async throws {
        signal(SIGKILL)
        try await ended()
    }
}

/// What a run of the command line gave.
struct ToolResult {
    let status: Int32
    let output: String
    let error: String
}

/// Runs the command line against some endpoints.
func flotilla(_ arguments: String..., endpoints: String) async throws -> ToolResult {
    try await flotilla(arguments, endpoints: endpoints)
}

/// Runs the command line against some endpoints.
func flotilla(_ arguments: [String], endpoints: String) async throws -> ToolResult {
    try await run("flotilla", ["--endpoints", endpoints] + arguments)
}

/// Runs one of the programs to its end.
func run(_ program: String, _ arguments: [String]) async throws -> ToolResult {
    let directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-tool-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    let files = (output: directory.appending(path: "out"), error: directory.appending(path: "err"))
    let process = Process()
    process.executableURL = Binaries.path(program)
    process.arguments = arguments
    process.environment = FleetCertificates.environment(of: program, arguments)
    try process.run(output: files.output, errors: files.error)
    let box = Mutex(process)
    _ = try await eventually(within: 120, "the end of \(program) \(arguments)") {
        box.withLock { $0.isRunning } ? nil : true
    }
    let result = ToolResult(
        status: box.withLock { $0.terminationStatus },
        output: try String(contentsOf: files.output, encoding: .utf8),
        error: try String(contentsOf: files.error, encoding: .utf8))
    // Whoever only expects a status leaves the reason here.
    if result.status != 0 { print("exit \(result.status) of \(program) \(arguments): \(result.error)") }
    return result
}
