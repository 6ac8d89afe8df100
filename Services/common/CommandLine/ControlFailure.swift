import FlotillaSecurity
import FlotillaWire

/// The reason why a command fails, and its exit code.
package struct ControlFailure: Error, CustomStringConvertible {
    /// The cluster said no: not found, rejected.
    package static let refused: Int32 = 1
    /// The command line, or a file that it names, makes no sense.
    package static let usage: Int32 = 2
    /// The outcome is unknown: the command may or may not have taken effect.
    package static let unknown: Int32 = 3
    /// No leader or no connection; nothing was done.
    package static let unavailable: Int32 = 4
    /// What was printed may lack something: a node did not answer, or the output could not be written.
    package static let incomplete: Int32 = 5

    package var exitCode: Int32
    package var code: FailureCode
    package var description: String
    /// What to do about it. It is printed below the description.
    package var advice: String?

    /// - Parameter code: the code in JSON output, if it is more specific than the exit code.
    package init(_ exitCode: Int32, _ description: String, code: FailureCode? = nil) {
        self.code = code ?? FailureCode(exitCode: exitCode)
        self.exitCode = exitCode
        self.description = description
    }

    /// Wraps an error from a cluster or a node, and adds advice if there is any.
    package init(_ exitCode: Int32, reporting error: FlotillaError) {
        self.init(exitCode, error.description, code: FailureCode(error.code))
        // If the error names a leader, that leader exists and is only unreachable. Its cluster must not be shrunk.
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

    /// Returns this failure for a command that has already had an effect. Its exit code never means "nothing was done".
    ///
    /// - Parameter done: what was done, or may have been.
    package func following(_ done: String) -> ControlFailure {
        var failure = ControlFailure(exitCode == Self.unavailable ? Self.unknown : exitCode, "\(done): \(description)")
        if failure.exitCode == exitCode { failure.code = code }
        failure.advice = advice
        return failure
    }

    /// The harmless steps come first.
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
