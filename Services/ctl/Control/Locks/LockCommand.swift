import ArgumentParser
import Flotilla
import FlotillaCommandLine

/// Runs a program while holding a lock.
struct LockCommand: ControlCommand {
    /// The exit statuses of `lock` itself. They differ from those that programs usually exit with.
    enum Status {
        static let lost: Int32 = 123
        static let late: Int32 = 124
        static let unavailable: Int32 = 125
    }

    static let configuration = CommandConfiguration(
        commandName: "lock",
        abstract: "Runs a command while holding a lock, and exits with the command's status.",
        discussion: """
            Use --cluster to select a cluster that runs the locks state machine. The command receives a fencing token \
            in FLOTILLA_LOCK_TOKEN. Each token is higher than all earlier tokens, so the protected resource can reject \
            requests from an earlier holder.

            The lock is held until the command and all of its child processes have exited. SIGINT, SIGTERM and SIGHUP \
            are forwarded to these processes, except for signals that were ignored at startup, as under nohup. The \
            processes receive SIGTERM if 'flotilla lock' is killed, or is suspended or disconnected from the nodes for \
            most of the lease. SIGKILL follows after --grace, and always before the lease expires.

            Signals do not reach daemons that leave the session (as with setsid) or processes of other users (as with \
            sudo). On macOS, signals reach only the command's process group or, on a terminal, only the command \
            itself.

            Exit codes, in addition to those of the command:
            2: Invalid usage.
            123: The lock was lost, and the command was terminated.
            124: The lock was not acquired within --wait.
            125: An error prevented acquiring the lock. The command was not run.
            126: The command could not be executed.
            127: The command was not found.
            128+N: Signal N terminated the command or interrupted the wait for the lock.
            """)

    @Argument(help: "The lock's name.") var lock: String
    @Argument(parsing: .postTerminator, help: "The command with its arguments, after '--'.") var command: [String]
    @Option(
        help: ArgumentHelp("How long to wait for the lock (default: no limit).", valueName: "seconds"))
    var wait: Double?
    @Option(help: ArgumentHelp("The maximum time between SIGTERM and SIGKILL.", valueName: "seconds"))
    var grace: Double = 10
    @Option(
        help: ArgumentHelp(
            "How long the lock stays held if this process dies, 1 to 3600 (default: the nodes' session-lease-seconds).",
            valueName: "seconds"))
    var lease: Double?
    @Option(help: ArgumentHelp("The holder name that other clients see (default: host:pid).", valueName: "text"))
    var name: String?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        guard !command.isEmpty else { throw ValidationError("There must be a command after '--'.") }
        guard (1...Limits.nameBytes).contains(lock.utf8.count) else {
            throw ValidationError("The name of a lock must be 1 to \(Limits.nameBytes) bytes long.")
        }
        for seconds in [wait, grace].compactMap(\.self) where !(0...1e9).contains(seconds) {
            throw ValidationError("--wait and --grace must be 0 to 1000000000 seconds, not \(seconds)")
        }
        guard (1...3_600).contains(lease ?? 1) else { throw ValidationError("--lease must be 1 to 3600 seconds") }
        guard (1...128).contains(name?.utf8.count ?? 1) else { throw ValidationError("--name must be 1 to 128 bytes") }
    }

    func execute(_ context: ControlContext) async throws {
        let program = LockedProgram(command, context, grace: .seconds(grace))
        let ending: ChildProcess.Ending
        do {
            ending = try await global.withClient(context) { client in
                do { return try await run(program, client) } catch let error as FlotillaError
                    where global.givenCluster == nil && [.unknownCluster, .invalidArgument].contains(error.code)
                {
                    let error = await client.doubting(error, about: try global.clusterName())
                    var failure = ControlFailure(Status.unavailable, reporting: error)
                    failure.advice = await global.adviceOnDefaultCluster(client, needing: "locks")
                    throw failure
                }
            }
        } catch let lost as LockLost {
            throw ControlFailure(Status.lost, "\(lost); the command was terminated", code: .lockLost)
        } catch let error as FlotillaError {
            let isLate = wait != nil && error.code == .timeout
            throw ControlFailure(isLate ? Status.late : Status.unavailable, reporting: error)
        }
        guard !ending.isForced else {
            throw ControlFailure(
                Status.lost, "lock '\(lock)' was not renewed in time; the command was terminated", code: .lockLost)
        }
        guard ending.status == 0 else { throw ProgramEnded(status: ending.status) }
    }

    /// Acquires the lock, runs the program, and forwards termination signals to the program. A signal that arrives
    /// before the program has started aborts the wait for the lock.
    private func run(_ program: LockedProgram, _ client: FlotillaClient) async throws -> ChildProcess.Ending {
        let locks = try client.locks(global.cluster, lease: lease.map { .seconds($0) })
        let signals = try CaughtSignal.all(exitCode: Status.unavailable)
        return try await withThrowingTaskGroup(of: ChildProcess.Ending.self) { group in
            group.addTask {
                for await signal in signals {
                    guard program.passOn(signal) else { return ChildProcess.Ending(status: 128 + signal.number) }
                }
                throw CancellationError()
            }
            group.addTask {
                try await locks.withLock(lock, as: name, waiting: wait.map { .seconds($0) }) { token in
                    try await program.run(token) { await locks.sessionExpiry() }
                }
            }
            defer { group.cancelAll() }
            return try await group.next() ?? ChildProcess.Ending(status: Status.unavailable)
        }
    }
}
