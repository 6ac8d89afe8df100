import ArgumentParser
import Flotilla
import UnixSignals

/// Runs a program while nobody else has a lock.
struct LockCommand: ControlCommand {
    /// Its own statuses, apart from those that programs usually end with.
    enum Status {
        static let lost: Int32 = 123
        static let late: Int32 = 124
        static let unavailable: Int32 = 125
    }

    static let configuration = CommandConfiguration(
        commandName: "lock",
        abstract: "Runs a command while nobody else has a lock, and ends with its status.",
        discussion: """
            The cluster, which --cluster names, must have the state machine locks. The command finds the token of its grant in \
            FLOTILLA_LOCK_TOKEN: it is higher than that of every grant before, so that whatever the lock protects can refuse a lower \
            one. SIGINT, SIGTERM and SIGHUP are passed on to it.

            When the lock is lost, since the nodes have heard nothing of this process for too long, the command gets SIGTERM, and \
            SIGKILL after --grace. Without a terminal that goes to whatever the command has started, too.

            Statuses of its own: 123 the lock was lost and the command ended; 124 others had the lock for longer than --wait; 125 the \
            lock could not be had, and nothing was run; 126 the command can't be run; 127 there is no such command; 2 bad usage; 128 and \
            the signal's number where a signal ended the command, or the wait for the lock.
            """)

    @Argument(help: "The lock.") var lock: String
    @Argument(parsing: .postTerminator, help: "The command with its arguments, behind '--'.") var command: [String]
    @Option(
        help: ArgumentHelp("How long to wait while others have the lock; for ever by default.", valueName: "seconds"))
    var wait: Double?
    @Option(help: ArgumentHelp("How long the command may take to end when the lock is lost.", valueName: "seconds"))
    var grace: Double = 10
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        guard !command.isEmpty else { throw ValidationError("There must be a command behind '--'.") }
        guard (1...Limits.nameBytes).contains(lock.utf8.count) else {
            throw ValidationError("The name of a lock has 1 to \(Limits.nameBytes) bytes.")
        }
        for seconds in [wait, grace].compactMap(\.self) where !(0...1e9).contains(seconds) {
            throw ValidationError("\(seconds) seconds: a number from 0 on is needed")
        }
    }

    func execute(_ context: ControlContext) async throws {
        let program = LockedProgram(command, context.environment, grace: .seconds(grace))
        let status: Int32
        do {
            status = try await global.withClient(context) { client in
                let locks = try client.locks(global.cluster)
                return try await withThrowingTaskGroup(of: Int32.self) { group in
                    group.addTask { try await Self.passOnSignals(to: program) }
                    group.addTask {
                        try await locks.withLock(lock, waiting: wait.map { .seconds($0) }) { token in
                            try await program.run(token)
                        }
                    }
                    defer { group.cancelAll() }
                    return try await group.next() ?? Status.unavailable
                }
            }
        } catch let lost as LockLost {
            throw ControlFailure(Status.lost, "\(lost); the command was ended")
        } catch let error as FlotillaError {
            let isLate = wait != nil && error.code == .timeout
            throw ControlFailure(isLate ? Status.late : Status.unavailable, reporting: error)
        }
        guard status == 0 else { throw ProgramEnded(status: status) }
    }

    /// Passes signals on to a program.
    ///
    /// - Returns: the status for a signal that comes before the program runs, and ends the wait for the lock.
    private static func passOnSignals(to program: LockedProgram) async throws -> Int32 {
        for await signal in await UnixSignalsSequence(trapping: .sigint, .sigterm, .sighup) {
            guard program.passOn(signal.rawValue) else { return 128 + signal.rawValue }
        }
        throw CancellationError()
    }
}

/// A program that this one has run has ended with a status of its own, which is passed on without a word.
struct ProgramEnded: Error {
    var status: Int32
}
