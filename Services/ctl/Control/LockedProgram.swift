import Flotilla
import Synchronization

/// The program that runs while a lock is held.
final class LockedProgram: Sendable {
    private let command: [String]
    private let environment: [String: String]
    private let grace: Duration
    private let child = Mutex<ChildProcess?>(nil)

    init(_ command: [String], _ environment: [String: String], grace: Duration) {
        self.command = command
        self.environment = environment
        self.grace = grace
    }

    /// Runs the program to its end. When the task is cancelled the program is ended.
    ///
    /// - Returns: its status as a shell has it.
    /// - Throws: `ControlFailure` when it can't be run.
    func run(_ token: LogIndex) async throws -> Int32 {
        try Task.checkCancellation()
        var environment = environment
        environment["FLOTILLA_LOCK_TOKEN"] = "\(token)"
        let child = try ChildProcess(command, environment: environment)
        self.child.withLock { $0 = child }
        return await child.ended(grace: grace)
    }

    /// Passes a signal on.
    ///
    /// - Returns: whether the program has been started.
    func passOn(_ signal: Int32) -> Bool {
        guard let child = child.withLock({ $0 }) else { return false }
        child.passOn(signal)
        return true
    }
}
