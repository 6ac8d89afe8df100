import FlotillaCommandLine

/// The error of a restore that failed after it may have created a member.
struct RestoreFailure: Error, CustomStringConvertible {
    let cause: any Error
    /// What remains on the nodes, and what the operator should do.
    let advice: String

    var description: String { "\(cause). \(advice)" }

    /// The failure to report on the command line, with the exit code of `cause`.
    var controlFailure: ControlFailure { ControlFailure(ControlFailure(cause).exitCode, description) }
}
