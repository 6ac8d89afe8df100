import Flotilla
import FlotillaCommandLine
import Synchronization

/// The external program that `flotilla lock` runs while it holds a lock. The program is terminated before the cluster
/// can grant the lock to another client.
final class LockedProgram: Sendable {
    private let command: [String]
    private let context: ControlContext
    private let grace: Duration
    private let child = Mutex<ChildProcess?>(nil)

    init(_ command: [String], _ context: ControlContext, grace: Duration) {
        self.command = command
        self.context = context
        self.grace = grace
    }

    /// Runs the program and waits for it to exit. Terminates the program if the task is cancelled or the session is
    /// about to expire.
    ///
    /// - Parameter expiry: returns the earliest time at which the cluster can release the lock, if that is known.
    /// - Throws: `ControlFailure` if the program can't be run.
    func run(
        _ token: LogIndex, until expiry: @escaping @Sendable () async -> ContinuousClock.Instant?
    ) async throws -> ChildProcess.Ending {
        var environment = context.environment
        environment["FLOTILLA_LOCK_TOKEN"] = "\(token)"
        var watch = LeaseWatch(expiry)
        let deadline = try await watch.nextDeadline()
        let child = try self.child.withLock { slot in
            let child = try ChildProcess(
                command, environment: environment, grace: grace, deadline: deadline, usesTerminal: true)
            slot = child
            return child
        }
        return try await withThrowingTaskGroup { [watch] group in
            group.addTask {
                var watch = watch
                while true { child.move(to: try await watch.nextDeadline()) }
            }
            defer { group.cancelAll() }
            return try await child.ended { [context] in
                context.errors.line("flotilla: the command has exited; waiting for the processes that it has started")
            }
        }
    }

    /// Forwards a signal to the program.
    ///
    /// - Returns: `false` if the program has not been started yet.
    func passOn(_ signal: CaughtSignal) -> Bool {
        guard let child = child.withLock({ $0 }) else { return false }
        child.passOn(signal)
        return true
    }
}
