import Flotilla
import FlotillaCommandLine
import Foundation
import Synchronization
import SystemPackage

/// The external programs that `flotilla queue work` runs, one for each job.
final class JobPrograms: Sendable {
    private struct State {
        var running: [ObjectIdentifier: ChildProcess] = [:]
        var failure: (any Error)?
    }

    private struct JobFailure: Error, CustomStringConvertible { let description: String }

    /// Linux rejects a longer environment variable.
    private static let variableBytesMax = 127 << 10

    private let command: [String]
    private let context: ControlContext
    private let timeLimit: Duration?
    private let grace: Duration
    private let state = Mutex(State())
    private let stops = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingOldest(1))

    init(_ command: [String], _ context: ControlContext, timeLimit: Duration?, grace: Duration) {
        (self.command, self.context, self.timeLimit, self.grace) = (command, context, timeLimit, grace)
    }

    /// Produces an element when the worker should accept no more jobs.
    var stopRequests: AsyncStream<Void> { stops.stream }
    var runningCount: Int { state.withLock { $0.running.count } }
    /// The error with which the worker must exit, if any.
    var failure: (any Error)? { state.withLock { $0.failure } }

    /// Throws if the program does not exist or is not executable, so that such a mistake costs no job a delivery.
    func checkCommand() throws {
        let (program, files) = (command[0], FileManager.default)
        let directories = (context.environment["PATH"] ?? "/bin:/usr/bin").components(separatedBy: ":")
        let paths = program.contains("/") ? [program] : directories.map { "\($0.isEmpty ? "." : $0)/\(program)" }
        guard !paths.contains(where: files.isExecutableFile) else { return }
        throw ChildProcess.failure(of: program, paths.contains(where: files.fileExists) ? EACCES : ENOENT)
    }

    /// Runs the program for a job, and throws unless it succeeds.
    func run(_ job: QueueJob) async throws {
        let environment = try environment(for: job)
        let ending: ChildProcess.Ending
        do { ending = try await run(on: job.content, environment) } catch {
            // The cause is not the job, so every further job would fail too and finally become a dead letter.
            var failure = ControlFailure(error)
            if failure.exitCode == 127 { failure.advice = "Check the script's #! line, which must not end with CR LF." }
            stop(reporting: failure)
            throw error
        }
        if ending.status != 0, Self.isOutputClosed {
            stop(reporting: ControlFailure(ControlFailure.incomplete, "nobody reads the worker's output any more"))
        }
        if ending.isForced {
            throw JobFailure(description: failure == nil ? "it has exceeded its time limit" : "it was terminated")
        }
        guard ending.status == 0 else {
            throw JobFailure(description: "the command has exited with status \(ending.status)")
        }
    }

    /// Asks the worker to accept no more jobs.
    func stop(reporting failure: (any Error)? = nil) {
        state.withLock { $0.failure = $0.failure ?? failure }
        stops.continuation.yield()
    }

    /// Terminates the running programs, whose jobs then fail.
    func terminate(reporting failure: any Error) {
        stop(reporting: failure)
        for child in state.withLock({ $0.running.values }) { child.move(to: deadline(after: .zero)) }
    }

    /// Whether the standard output or the standard error, which the programs inherit, is a pipe without a reader.
    private static var isOutputClosed: Bool {
        var files = [STDOUT_FILENO, STDERR_FILENO].map { pollfd(fd: $0, events: 0, revents: 0) }
        return poll(&files, 2, 0) > 0 && files.contains { $0.revents & Int16(POLLERR | POLLHUP) != 0 }
    }

    private func deadline(after time: Duration) -> ChildProcess.Deadline {
        ChildProcess.Deadline(terminate: .now + time, kill: .now + time + grace)
    }

    private func environment(for job: QueueJob) throws -> [String: String] {
        let attributes = try JSON.encode(job.attributes)
        guard attributes.count <= Self.variableBytesMax, job.group?.utf8.contains(0) != true else {
            throw JobFailure(description: "its attributes or its group can't be passed in an environment variable")
        }
        return context.environment.merging([
            "FLOTILLA_JOB_ID": "\(job.id)", "FLOTILLA_JOB_DELIVERIES": "\(job.deliveries)",
            "FLOTILLA_JOB_GROUP": job.group ?? "",
            "FLOTILLA_JOB_ATTRIBUTES": String(decoding: attributes, as: UTF8.self),
        ]) { _, own in own }
    }

    private func run(on body: ByteBuffer, _ environment: [String: String]) async throws -> ChildProcess.Ending {
        // Unlike a pipe, a file needs no writer while the program runs.
        let directory = FileManager.default.temporaryDirectory.path
        let input = FileDescriptor(rawValue: try UnnamedFile.open(in: directory))
        let child = try input.closeAfter {
            do { try input.writeAll(toAbsoluteOffset: 0, body.readableBytesView) } catch {
                throw ControlFailure(
                    ControlFailure.refused, "can't store a message in \(directory): \(error)", code: .fileError)
            }
            return try ChildProcess(
                command, environment: environment, input: input.rawValue, grace: grace,
                deadline: timeLimit.map(deadline))
        }
        state.withLock { $0.running[ObjectIdentifier(child)] = child }
        defer { state.withLock { $0.running[ObjectIdentifier(child)] = nil } }
        return try await child.ended { [context] in
            context.errors.line("flotilla: a job's command has exited; waiting for the processes that it has started")
        }
    }
}
