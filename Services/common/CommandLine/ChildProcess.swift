import CSupervisor
import Foundation
import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// An external command that inherits this process's standard output, together with all processes that the
/// command starts.
///
/// A supervisor process runs between this process and the command. The supervisor terminates the command at its
/// deadline, or when this process dies.
package final class ChildProcess: Sendable {
    /// The times at which a command that is still running receives SIGTERM and SIGKILL.
    package struct Deadline: Sendable {
        package var terminate: ContinuousClock.Instant
        package var kill: ContinuousClock.Instant

        package init(terminate: ContinuousClock.Instant, kill: ContinuousClock.Instant) {
            self.terminate = terminate
            self.kill = kill
        }
    }

    /// How a command has exited.
    package struct Ending: Sendable {
        /// The exit status as a shell reports it: 128 plus the signal's number if a signal has terminated the command.
        package var status: Int32
        /// Whether the command was terminated because its deadline had passed or the waiting task was cancelled.
        package var isForced: Bool

        package init(status: Int32, isForced: Bool = false) {
            self.status = status
            self.isForced = isForced
        }
    }

    private let program: String
    private let supervisor: pid_t
    /// The socket to the supervisor.
    private let socket: Int32
    private let hasOwnGroup: Bool
    /// The deadlines that were last sent to the supervisor.
    private let deadlines: Mutex<supervisor_deadlines>

    /// Starts a command. The caller must then call `ended(lingers:)`.
    ///
    /// - Parameters:
    ///   - input: the file that becomes the command's standard input.
    ///   - grace: the maximum time between SIGTERM and SIGKILL.
    ///   - usesTerminal: whether the command may read from this process's terminal, if there is one. The command then
    ///     stays in this process's process group, so that both receive the terminal's input and signals.
    /// - Throws: `ControlFailure` with status 126 when no process can be started.
    package init(
        _ command: [String], environment: [String: String], input: Int32 = STDIN_FILENO, grace: Duration,
        deadline: Deadline? = nil,
        usesTerminal: Bool = false
    ) throws(ControlFailure) {
        program = command[0]
        hasOwnGroup = !usesTerminal || !Self.hasTerminal
        let deadlines = deadline.map(supervisor_deadlines.init) ?? supervisor_deadlines(terminate: .max, kill: .max)
        self.deadlines = Mutex(deadlines)
        let arguments = command.map { strdup($0) } + [nil]
        let variables = environment.sorted { $0.key < $1.key }.map { Self.variable($0, $1) } + [nil]
        defer { for text in arguments + variables { free(text) } }
        var socket: Int32 = -1
        let (supervisor, error) = arguments.withUnsafeBufferPointer { [hasOwnGroup] arguments in
            variables.withUnsafeBufferPointer { variables in
                var plan = supervisor_plan(
                    arguments: arguments.baseAddress, environment: variables.baseAddress, input: input,
                    has_own_group: hasOwnGroup,
                    grace: Int64(nanosecondsOf: grace), deadlines: deadlines)
                return (supervisor_start(&plan, &socket), errno)
            }
        }
        guard supervisor > 0 else { throw Self.failure(of: program, error) }
        self.supervisor = supervisor
        self.socket = socket
    }

    deinit { close(socket) }

    /// Returns `NAME=VALUE`, which the caller frees. A variable inherited from this process keeps its original bytes,
    /// because Swift replaces invalid UTF-8 in strings.
    private static func variable(_ name: String, _ value: String) -> UnsafeMutablePointer<CChar>? {
        guard let own = getenv(name), String(cString: own) == value else { return strdup("\(name)=\(value)") }
        return strdup(
            "\(name)=".utf8CString.dropLast() + Array(UnsafeBufferPointer(start: own, count: strlen(own) + 1)))
    }

    private static var hasTerminal: Bool {
        let terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK)
        if terminal >= 0 { close(terminal) }
        return terminal >= 0
    }

    /// Returns the failure to run a program, with the exit status that a shell would use.
    package static func failure(of program: String, _ error: Int32) -> ControlFailure {
        ControlFailure(
            error == ENOENT ? 127 : 126, "\(program): \(String(cString: strerror(error)))", code: .commandFailed)
    }

    // MARK: Waiting for the command to exit

    /// Waits until the command and all processes that it has started have exited. Cancelling the task terminates the
    /// command.
    ///
    /// - Parameter lingers: called if the command exited a while ago, but processes that it has started are still
    ///   running.
    /// - Throws: `ControlFailure` with status 126 or 127 when the command can't be run.
    package func ended(lingers: @escaping @Sendable () -> Void = {}) async throws(ControlFailure) -> Ending {
        let result = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                // Wait on a dedicated thread, because the wait blocks for as long as the command runs.
                Thread.detachNewThread { [self] in
                    let result = readReports(lingers)
                    while waitpid(supervisor, nil, 0) < 0, errno == EINTR {}
                    continuation.resume(returning: result)
                }
            }
        } onCancel: {
            changeDeadlines { $0.terminate = 0 }
        }
        return try result.get()
    }

    private func readReports(_ lingers: () -> Void) -> Result<Ending, ControlFailure> {
        var group: pid_t?
        while let report = readRecord(supervisor_report(), from: socket) {
            switch report.event {
            case .started: group = hasOwnGroup ? report.value : nil
            case .failed: return .failure(Self.failure(of: program, report.value))
            case .lingers: lingers()
            case .ended: return .success(Ending(status: report.value))
            case .expired: return .success(Ending(status: report.value, isForced: true))
            }
        }
        // The socket closed without a final report, so the supervisor was killed. Kill the command's process group too.
        if let group { kill(-group, SIGKILL) }
        return .success(Ending(status: 128 + SIGKILL))
    }

    // MARK: Messages to the supervisor

    /// Replaces the command's deadline. Does nothing if cancellation has already requested the command's termination.
    package func move(to deadline: Deadline) {
        changeDeadlines { if $0.terminate != 0 { $0 = supervisor_deadlines(deadline) } }
    }

    /// Forwards a signal to all processes of the command, unless they have already received the signal from the
    /// terminal.
    package func passOn(_ signal: CaughtSignal) { send(signal.order) }

    private func changeDeadlines(_ change: (inout supervisor_deadlines) -> Void) {
        deadlines.withLock { deadlines in
            change(&deadlines)
            send(supervisor_order(signal: 0, is_from_terminal: false, deadlines: deadlines))
        }
    }

    private func send(_ order: supervisor_order) {
        // Ignore errors: sending fails only if the supervisor has exited or is suspended, and `ended(lingers:)` reports
        // the outcome.
        _ = withUnsafeBytes(of: order) {
            sendto(socket, $0.baseAddress, $0.count, Int32(MSG_DONTWAIT) | Int32(MSG_NOSIGNAL), nil, 0)
        }
    }
}

extension supervisor_deadlines {
    fileprivate init(_ deadline: ChildProcess.Deadline) {
        // Read the clocks in this order, so that a pause between them makes the deadlines earlier, never later.
        let (base, now) = (supervisor_now(), ContinuousClock.now)
        self.init(
            terminate: base + Int64(nanosecondsOf: deadline.terminate - now),
            kill: base + Int64(nanosecondsOf: deadline.kill - now))
    }
}

extension Int64 {
    fileprivate init(nanosecondsOf duration: Duration) { self.init(duration / .nanoseconds(1)) }
}

/// Blocks until the next fixed-size record arrives on a pipe or socket. The writer must send each record with a single
/// write.
///
/// - Parameter empty: any value of the record's type, which is used as the read buffer.
/// - Returns: `nil` at the end of the input or on an error.
func readRecord<Record: BitwiseCopyable>(_ empty: Record, from file: Int32) -> Record? {
    var record = empty
    while true {
        let count = withUnsafeMutableBytes(of: &record) { read(file, $0.baseAddress, $0.count) }
        if count == MemoryLayout<Record>.size { return record }
        guard count < 0, errno == EINTR else { return nil }
    }
}
