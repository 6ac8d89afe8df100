import Foundation
import Synchronization
import TestSupport

/// A program other than a node that runs in the background during a test.
final class ProgramProcess: Sendable {
    private let program: String
    private let output: URL
    private let process: Mutex<Process>

    /// Starts a program whose standard output and error go to a file in `directory`.
    init(_ program: String, _ arguments: [String], directory: URL) throws {
        self.program = program
        let name = Binaries.path(program).lastPathComponent
        output = directory.appending(path: "\(name)-\(UUID().uuidString).out")
        let process = Process()
        process.executableURL = Binaries.path(program)
        process.arguments = arguments
        process.environment = FleetCertificates.environment(of: program, arguments)
        try process.run(output: output)
        self.process = Mutex(process)
    }

    /// Everything that the program has printed so far.
    var printed: String { (try? String(contentsOf: output, encoding: .utf8)) ?? "" }

    var isRunning: Bool { process.withLock { $0.isRunning } }

    /// Sends a signal to the program. SIGKILL is also sent to the program's children.
    func signal(_ signal: Int32) { process.withLock { $0.send(signal) } }

    /// Sends a signal to the program, and never to its children.
    func signalWithoutChildren(_ signal: Int32) { kill(process.withLock { $0.processIdentifier }, signal) }

    /// Sends SIGSTOP to the program, and waits until all of its threads have stopped.
    func stopped() async throws {
        signal(SIGSTOP)
        let identifier = process.withLock { $0.processIdentifier }
        _ = try await eventually("the stop of \(program)") { ChildProcesses.isStopped(identifier) ? true : nil }
    }

    /// Waits until the program has exited, and returns its exit status.
    @discardableResult
    func ended() async throws -> Int32 {
        _ = try await eventually("the end of \(program)") { self.isRunning ? nil : true }
        return process.withLock { $0.terminationStatus }
    }

    /// Tracks the programs that a test has started, and kills those that are still running when the test ends.
    final class Group {
        private let directory: URL
        private var started: [ProgramProcess] = []

        /// Runs `body` with a new group, and then kills the group's remaining programs. Prints their output if `body`
        /// throws.
        static func with<Value>(in directory: URL, _ body: (Group) async throws -> Value) async throws -> Value {
            let group = Group(directory: directory)
            do {
                let value = try await body(group)
                try await group.end()
                return value
            } catch {
                for program in group.started { print("--- \(program.program)\n\(program.printed.suffix(2_000))") }
                try await group.end()
                throw error
            }
        }

        private init(directory: URL) { self.directory = directory }

        func start(_ program: String, _ arguments: [String]) throws -> ProgramProcess {
            let process = try ProgramProcess(program, arguments, directory: directory)
            started.append(process)
            return process
        }

        private func end() async throws {
            for program in started where program.isRunning { program.signal(SIGKILL) }
            for program in started { try await program.ended() }
        }
    }
}
