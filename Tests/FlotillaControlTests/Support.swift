import Dispatch
import FlotillaCommandLine
import FlotillaControl
import FlotillaMachine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import Foundation
import Synchronization

/// The exit code and the output of a command.
struct Ran {
    var exitCode: Int32
    /// The raw bytes of standard output.
    var bytes: [UInt8]
    var errors: String

    /// The output as text.
    var output: String { String(decoding: bytes, as: UTF8.self) }

    /// The output as JSON.
    func json<Value: Decodable>(as type: Value.Type = Value.self) throws -> Value {
        try JSONDecoder().decode(Value.self, from: Data(output.utf8))
    }
}

/// Runs the `flotilla` command line in this process with empty standard input, and captures its output.
func flotilla(_ arguments: String..., environment: [String: String] = [:]) async -> Ran {
    await flotilla(arguments, environment: environment)
}

/// Runs the `flotilla` command line in this process, and captures its output.
///
/// - Parameters:
///   - input: the contents of standard input.
///   - isTerminal: whether the command treats its output as a terminal.
func flotilla(
    _ arguments: [String], environment: [String: String] = [:], input: [UInt8] = [], isTerminal: Bool = false
) async -> Ran {
    let pipe = Pipe()
    let writing = pipe.fileHandleForWriting
    // Write on another thread, because a write that exceeds the pipe's buffer blocks until the command reads it. Errors
    // are ignored, because the command may not read its input.
    DispatchQueue.global().async {
        try? writing.write(contentsOf: Data(input))
        try? writing.close()
    }
    return await flotilla(arguments, environment: environment, from: pipe, isTerminal: isTerminal)
}

/// Runs the `flotilla` command line in this process, and captures its output.
///
/// - Parameter pipe: the command's standard input, into which the test writes.
func flotilla(
    _ arguments: [String], environment: [String: String] = [:], from pipe: Pipe, isTerminal: Bool = false
) async -> Ran {
    let output = Gathered()
    let errors = Gathered()
    var context = ControlContext(
        output: output.sink(isTerminal: isTerminal), errors: errors.sink(isTerminal: isTerminal),
        environment: environment)
    context.standardInput = pipe.fileHandleForReading.fileDescriptor
    let exitCode = await ControlCommandLine.run(arguments, in: context)
    try? pipe.fileHandleForReading.close()
    return Ran(exitCode: exitCode, bytes: output.all, errors: errors.text)
}

/// A thread-safe buffer that captures a command's output.
final class Gathered: Sendable {
    private let bytes = Mutex<[UInt8]>([])
    var all: [UInt8] { bytes.withLock { $0 } }
    var text: String { String(decoding: all, as: UTF8.self) }

    func sink(isTerminal: Bool = false) -> ControlOutput {
        ControlOutput(isTerminal: isTerminal) { more in self.bytes.withLock { $0 += more } }
    }
}

/// Starts one scripted node that acts as the leader of a cluster, runs `body`, and stops the node.
func withNode(
    machine: String = "kv", cluster name: String = "kv",
    _ script: (TestCluster) throws -> TestNode.Script = { $0.leadsKeyValue() },
    _ body: (_ endpoint: String, TestNode) async throws -> Void
) async throws {
    let node = try await TestNode.start("n1")
    let cluster = try TestCluster(name, machine: machine, on: [node])
    node.follow(try script(cluster))
    do { try await body(node.address.description, node) } catch {
        await node.stop()
        throw error
    }
    await node.stop()
}

extension TestCluster {
    func leadsKeyValue() -> TestNode.Script {
        leads(KeyValue())
    }

    func leadsCounter() -> TestNode.Script {
        leads(Counter())
    }
}
