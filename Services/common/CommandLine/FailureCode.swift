import FlotillaWire

/// The code of an error in JSON output. Scripts depend on these names, which docs/reference/cli.md lists.
package struct FailureCode: Equatable, Sendable {
    package let name: String

    private init(named name: String) { self.name = name }

    /// The code of an error from a node or from the client library.
    package init(_ code: FlotillaError.Code) { name = code.description }

    /// Creates the default code for an exit code, for failures that have no more specific code.
    init(exitCode: Int32) {
        self =
            switch exitCode {
            case ControlFailure.refused: Self(.refused)
            case ControlFailure.usage: .usage
            case ControlFailure.unknown: Self(.outcomeUnknown)
            case ControlFailure.unavailable: Self(.unreachable)
            case ControlFailure.incomplete: .incomplete
            default: .failed
            }
    }

    package static let usage = Self(named: "usage")
    package static let notFound = Self(named: "not_found")
    package static let conflict = Self(named: "conflict")
    package static let wrongMachine = Self(named: "wrong_machine")
    package static let queueFull = Self(named: "queue_full")
    package static let queueEmpty = Self(named: "queue_empty")
    package static let checkFailed = Self(named: "check_failed")
    package static let corrupted = Self(named: "corrupted")
    package static let fileError = Self(named: "file_error")
    package static let incomplete = Self(named: "incomplete")
    package static let lockLost = Self(named: "lock_lost")
    package static let commandFailed = Self(named: "command_failed")
    package static let failed = Self(named: "failed")
}
