import FlotillaWire
import Foundation

/// Runs `flotilla` and `flotilla-archiver` on behalf of one participant of a soak test, and records the results in the
/// test's journal.
@MainActor struct SoakCommandLine {
    /// The exit status and output of a command.
    struct Outcome: CustomStringConvertible {
        let command: String
        /// The exit status; `nil` if the test has killed the command.
        let status: Int32?
        let output: String
        let error: String

        var succeeded: Bool { status == 0 }
        /// Whether the command exited with status 4, which means that it reached no leader or node and had no effect.
        var didNothing: Bool { status == 4 }

        var description: String {
            let said = (output + error).split(whereSeparator: \.isWhitespace).joined(separator: " ")
            return "`\(command)` \(status.map { "exits with \($0)" } ?? "is killed"): \(said.prefix(1_000))"
        }

        func json<Value: Decodable>(_ type: Value.Type) throws -> Value {
            do { return try JSONDecoder().decode(type, from: Data(output.utf8)) } catch {
                throw SoakFailure("the output is not the expected JSON (\(error)): \(self)", about: command)
            }
        }
    }

    let stage: SoakStage
    /// The name of the participant that runs the commands, for the journal.
    let user: String

    /// The addresses of the nodes in service, in a new random order on each access, so that commands are coordinated by
    /// all nodes.
    var endpoints: String {
        stage.nodes.filter { !$0.isRetired }.shuffled().map(\.ports.address.description).joined(separator: ",")
    }

    /// Runs a `flotilla` command that changes something.
    ///
    /// - Parameter interruption: the command is killed if it still runs after this time.
    @discardableResult
    func flotilla(_ arguments: String..., killedAfter interruption: Duration? = nil) async throws -> Outcome {
        try await noted(
            "flotilla", arguments, options: ["--endpoints", endpoints, "--timeout", "8"], killedAfter: interruption)
    }

    /// Runs a read-only `flotilla` command with JSON output, without recording it in the journal.
    func look(_ arguments: String..., at endpoint: String? = nil) async throws -> Outcome {
        let options = ["--endpoints", endpoint ?? endpoints, "--output", "json"]
        return try await execute("flotilla", arguments, options: options, killedAfter: nil)
    }

    /// Runs a program, and notes its start and its end in the journal.
    ///
    /// - Parameter options: arguments that the journal doesn't show.
    func noted(
        _ program: String, _ arguments: [String], options: [String] = [], killedAfter interruption: Duration? = nil
    ) async throws -> Outcome {
        stage.journal.note("\(user): runs \(program) \(arguments.joined(separator: " "))")
        let outcome = try await execute(program, arguments, options: options, killedAfter: interruption)
        stage.journal.note("\(user): \(outcome)")
        return outcome
    }

    /// Runs a program without a note in the journal.
    func execute(
        _ program: String, _ arguments: [String], options: [String], killedAfter interruption: Duration?
    ) async throws -> Outcome {
        let command = ([program] + arguments).joined(separator: " ")
        let files = ["out", "err"].map { stage.directory.appending(path: "command-\(UUID().uuidString).\($0)") }
        // Ignore failures to delete the files, because the test's whole directory is deleted at the end.
        defer { for file in files { try? FileManager.default.removeItem(at: file) } }
        let process = Process()
        process.executableURL = Binaries.path(program)
        process.arguments = arguments + options
        try process.run(output: files[0], errors: files[1])
        defer { if process.isRunning { kill(process.processIdentifier, SIGKILL) } }
        let killAt = interruption.map { ContinuousClock.now + $0 }
        var isKilled = false
        try await stage.journal.wait(until: "`\(command)` ends", about: command, every: .milliseconds(20)) {
            guard process.isRunning else { return true }
            if let killAt, killAt <= .now, !isKilled {
                isKilled = true
                kill(process.processIdentifier, SIGKILL)
            }
            return false
        }
        let hasExited = process.terminationReason == .exit
        let texts = try files.map { String(decoding: try Data(contentsOf: $0), as: UTF8.self) }
        let outcome = Outcome(
            command: command, status: isKilled && !hasExited ? nil : process.terminationStatus, output: texts[0],
            error: texts[1])
        guard outcome.status == nil || hasExited && [0, 1, 3, 4, 5].contains(process.terminationStatus) else {
            throw SoakFailure("a command has crashed, or has refused its arguments: \(outcome)", about: command)
        }
        return outcome
    }
}
