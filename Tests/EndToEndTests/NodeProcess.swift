import FlotillaWire
import Foundation
import Synchronization
import TestSupport
import Testing

/// Locates the executables that the tests run: in the directory that `FLOTILLA_BIN` names, or else next to the test
/// executable.
enum Binaries {
    static let directory = ProcessInfo.processInfo.environment["FLOTILLA_BIN"].map { URL(filePath: $0) } ?? built

    /// The directory of the test executable, which also contains the executables that were built with it.
    static let built: URL = {
        #if os(macOS)
            // The tests are a bundle, which a program of the toolchain loads.
            let tests = Bundle(for: NodeProcess.self).bundleURL
        #else
            let tests = URL(filePath: CommandLine.arguments[0])
        #endif
        return tests.resolvingSymlinksInPath().deletingLastPathComponent()
    }()

    /// Returns the location of one of this package's executables. An absolute path, as for a system program, is
    /// returned unchanged.
    static func path(_ name: String) -> URL {
        name.hasPrefix("/") ? URL(filePath: name) : directory.appending(path: name)
    }

    /// The root directory of the repository.
    static var repository: URL {
        URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    }
}

/// The error for a condition that was not met before its deadline, or for a process that could not be run.
struct EndToEndError: Error, CustomStringConvertible {
    let description: String
    init(_ description: String) { self.description = description }
}

/// Calls `look` repeatedly until it returns a value. Throws at the deadline, or immediately if `look` throws an
/// `EndToEndError`. Other errors are retried.
func eventually<Value>(
    within seconds: Double = 30, _ what: String, _ look: () async throws -> Value?
) async throws -> Value {
    let deadline = ContinuousClock.now + .seconds(seconds)
    var last: (any Error)?
    while ContinuousClock.now < deadline {
        do { if let value = try await look() { return value } } catch let error as EndToEndError {
            throw error
        } catch { last = error }
        // Pause briefly between polls.
        try await Task.sleep(for: .milliseconds(10))
    }
    throw EndToEndError("\(what): not within \(seconds) s\(last.map { " (\($0))" } ?? "")")
}

extension [String] {
    /// The options of a node without those that a later option overrides, because a node rejects conflicting options.
    var withoutOverriddenOptions: [String] {
        let overridden = indices.filter { position in
            self[position].hasPrefix("--") && !["--peer", "--cluster-setting"].contains(self[position])
                && self[(position + 1)...].contains(self[position])
        }
        return indices.filter { !overridden.contains($0) && !overridden.contains($0 - 1) }.map { self[$0] }
    }
}

/// One `flotilla-node` process.
final class NodeProcess: Sendable {
    let name: String
    let port: UInt16
    let output: URL
    private let process: Mutex<Process>

    /// The example nodes, which take positional arguments instead of options.
    private static let examples = ["SeatsNode"]

    /// Starts a node whose standard output and error go to a file in `directory`.
    ///
    /// - Parameters:
    ///   - launcher: arguments for `env` that precede the node's command: environment variables, or a wrapper command
    ///     that executes the node.
    ///   - program: the name of the node's executable.
    init(
        _ name: String, port: UInt16, dataDirectory: URL, directory: URL, peers: [(String, UInt16)],
        flags: [String] = [], launcher: [String] = [], program: String = "flotilla-node"
    ) throws {
        self.name = name
        self.port = port
        output = directory.appending(path: "\(name)-\(UUID().uuidString).out")
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        let data = dataDirectory.path(percentEncoded: false)
        let addresses = peers.map { "\($0.0)=127.0.0.1:\($0.1)" }
        var arguments = launcher + [Binaries.path(program).path(percentEncoded: false)]
        if Self.examples.contains(program) {
            arguments += [name, "127.0.0.1:\(port)", data] + addresses
        } else {
            arguments += ["--name", name, "--listen", "127.0.0.1:\(port)", "--data-dir", data]
            arguments += addresses.flatMap { ["--peer", $0] } + flags.withoutOverriddenOptions
        }
        process.arguments = arguments
        try process.run(output: output)
        self.process = Mutex(process)
    }

    /// Everything that the node has printed so far.
    var printed: String { (try? String(contentsOf: output, encoding: .utf8)) ?? "" }

    var isRunning: Bool { process.withLock { $0.isRunning } }

    /// Waits until the node has printed `text`. A background thread writes the node's log lines, so they can be
    /// delayed.
    func prints(_ text: String) async throws {
        _ = try await eventually("\(text) from node \(name)") { printed.contains(text) ? true : nil }
    }

    /// Waits until the node has printed its `ready` line. Throws if the node exits first.
    func ready() async throws {
        _ = try await eventually("node \(name) ready") { () -> Bool? in
            if self.printed.contains("ready \(self.name)") { return true }
            if !self.isRunning { throw EndToEndError("node \(self.name) ended: \(self.printed)") }
            return nil
        }
    }

    /// The node's current and peak resident memory in bytes; 0 once the node has exited. Requires Linux.
    var memory: (now: Int, peak: Int) {
        let path = "/proc/\(process.withLock { $0.processIdentifier })/status"
        let lines = ((try? String(contentsOfFile: path, encoding: .utf8)) ?? "").split(separator: "\n")
        func bytes(_ name: String) -> Int {
            (lines.first { $0.hasPrefix(name) }.flatMap { Int($0.filter(\.isNumber)) } ?? 0) << 10
        }
        return (bytes("VmRSS"), bytes("VmHWM"))
    }

    /// Sends a signal to the node's process.
    func signal(_ signal: Int32) { process.withLock { $0.send(signal) } }

    /// Sends SIGSTOP to the node, and waits until all of its threads have stopped.
    func stopped() async throws {
        signal(SIGSTOP)
        let identifier = process.withLock { $0.processIdentifier }
        _ = try await eventually("the stop of node \(name)") { ChildProcesses.isStopped(identifier) ? true : nil }
    }

    /// Waits until the node has exited, and returns its exit status.
    @discardableResult
    func ended() async throws -> Int32 {
        _ = try await eventually("the end of node \(name)") { self.isRunning ? nil : true }
        return process.withLock { $0.terminationStatus }
    }

    /// Kills the node with SIGKILL, and waits until it has exited.
    func killed() async throws {
        signal(SIGKILL)
        try await ended()
    }
}

/// The exit status and output of a program that has finished.
struct ToolResult {
    let status: Int32
    let output: String
    let error: String
}

/// Runs `flotilla` with the given endpoints, and waits for it to exit.
func flotilla(_ arguments: String..., endpoints: String) async throws -> ToolResult {
    try await flotilla(arguments, endpoints: endpoints)
}

/// Runs `flotilla` with the given endpoints, and waits for it to exit.
func flotilla(_ arguments: [String], endpoints: String) async throws -> ToolResult {
    try await run("flotilla", ["--endpoints", endpoints] + arguments)
}

/// Runs a program, waits up to two minutes for it to exit, and returns its status and output.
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
    // Print the error output of a failed program, because many callers check only the status.
    if result.status != 0 { print("exit \(result.status) of \(program) \(arguments): \(result.error)") }
    return result
}
