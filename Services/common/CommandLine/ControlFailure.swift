import FlotillaSecurity
import FlotillaWire

/// The reason why a command fails, and its exit code.
package struct ControlFailure: Error, CustomStringConvertible {
    /// The exit code for a request that was rejected, or whose target was not found.
    package static let refused: Int32 = 1
    /// The exit code for invalid arguments, or for an invalid file that an argument names.
    package static let usage: Int32 = 2
    /// The exit code for an unknown outcome: the command may or may not have taken effect.
    package static let unknown: Int32 = 3
    /// The exit code if there is no leader or no connection. The command has had no effect.
    package static let unavailable: Int32 = 4
    /// The exit code for incomplete output: a node did not respond, or the output could not be written.
    package static let incomplete: Int32 = 5

    package var exitCode: Int32
    package var code: FailureCode
    package var description: String
    /// Advice for the user on how to resolve the failure, which is printed below the description.
    package var advice: String?

    /// Creates a failure with an exit code and a message.
    ///
    /// - Parameter code: the error code in JSON output; `nil` to derive it from the exit code.
    package init(_ exitCode: Int32, _ description: String, code: FailureCode? = nil) {
        self.code = code ?? FailureCode(exitCode: exitCode)
        self.exitCode = exitCode
        self.description = description
    }

    /// Wraps an error from a cluster or a node, and adds advice if there is any.
    package init(_ exitCode: Int32, reporting error: FlotillaError) {
        self.init(exitCode, error.description, code: FailureCode(error.code))
        // Omit the advice about a lost majority if the error names a leader. That leader exists and is only
        // unreachable, so `server shrink` must not be used.
        if error.code == .noLeader, error.leader == nil { advice = Self.adviceWithoutLeader }
    }

    /// Wraps an error of any kind, and chooses its exit code.
    package init(_ error: any Error) {
        switch error {
        case let failure as ControlFailure: self = failure
        case let error as FlotillaError: self.init(Self.exitCode(error.code), reporting: error)
        case let error as NameError: self.init(Self.usage, error.description)
        case let error as SecurityFileError: self.init(Self.usage, error.description)
        default: self.init(Self.refused, "\(error)", code: .failed)
        }
    }

    /// Returns this failure as reported by a command that has already had an effect. The exit code `unavailable`, which
    /// means that nothing was done, is changed to `unknown`.
    ///
    /// - Parameter done: a description of what was or may have been done, which is prepended to the message.
    package func following(_ done: String) -> ControlFailure {
        var failure = ControlFailure(exitCode == Self.unavailable ? Self.unknown : exitCode, "\(done): \(description)")
        if failure.exitCode == exitCode { failure.code = code }
        failure.advice = advice
        return failure
    }

    /// The advice for a cluster without a leader. The safe steps are listed before the step that can lose data.
    private static let adviceWithoutLeader = """
        If this persists, a majority of the members may be down. Start their nodes with the correct data directories.
        If the nodes are running, check the network between them.
        Use `flotilla server shrink` only if those data directories are permanently lost.
        Shrinking may lose acknowledged writes, and the lost data directories must never be used again.
        """

    package static func exitCode(_ code: FlotillaError.Code) -> Int32 {
        switch code {
        case .outcomeUnknown: unknown
        case .noLeader, .unreachable, .timeout, .shuttingDown: unavailable
        default: refused
        }
    }
}
