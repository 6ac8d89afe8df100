import FlotillaCommandLine
import Foundation

/// A command line that the operator has configured, and that is run with `/bin/sh`.
struct ShellCommand {
    let text: String
    /// How long the command may take to exit after SIGTERM when the archiver shuts down. This must be less than the 30
    /// seconds that the systemd unit allows the archiver.
    var grace: Duration = .seconds(20)

    /// The arguments of the child process. An outer shell redirects standard input and output, makes new files private,
    /// and then uses `exec` to start the shell that runs `text`.
    var arguments: [String] { ["/bin/sh", "-c", #"umask 077; exec /bin/sh -c "$1" </dev/null >&2"#, "sh", text] }

    /// Runs the command, and waits until the command and all processes that it started have exited. The command's
    /// standard input is `/dev/null`, and its output is redirected to standard error. Cancelling the task terminates
    /// the command.
    ///
    /// - Parameter variables: environment variables to set in addition to those of this process.
    /// - Returns: the command's exit status, or 128 plus the number of the signal that terminated the command.
    func run(with variables: [String: String]) async throws(ControlFailure) -> Int32 {
        let environment = ProcessInfo.processInfo.environment.merging(variables) { _, new in new }
        return try await ChildProcess(arguments, environment: environment, grace: grace).ended().status
    }
}
