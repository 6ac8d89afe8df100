import ArgumentParser
import FlotillaText

/// Writes the reason why a command has failed to standard error, as text or as one line of JSON.
struct FailureReporter {
    private struct View: Encodable {
        var code: String
        var message: String
        var advice: String?
        var exit_status: Int32
    }

    private let program: String
    private let isJSON: Bool
    private let context: ControlContext

    /// Reads the format directly from the arguments, because the parser returns no options after a usage error.
    init(of program: any ParsableCommand.Type, _ arguments: [String], in context: ControlContext) {
        self.program = program._commandName
        isJSON = TypedArguments(arguments).values(of: "--output").last == OutputFormat.json.rawValue
        self.context = context
    }

    /// Reports a failure, and returns its exit code.
    func report(_ failure: ControlFailure) -> Int32 {
        let advice = failure.advice.map { "\n\($0)" } ?? ""
        return report(failure, text: "\(program): \(VisibleText.line(failure.description))\(advice)")
    }

    /// Reports a failure that has its own text format, and returns its exit code.
    ///
    /// - Parameter text: `nil` if the failure is reported only in JSON.
    func report(_ failure: ControlFailure, text: String?) -> Int32 {
        let view = View(
            code: failure.code.name, message: failure.description, advice: failure.advice,
            exit_status: failure.exitCode)
        // `try?` hides no error here, because encoding strings and an integer cannot fail.
        if isJSON, let json = try? JSON.encode(["error": view]) {
            context.errors.write(json + [UInt8(ascii: "\n")])
        } else if let text {
            for line in text.split(separator: "\n", omittingEmptySubsequences: false) {
                context.errors.line(context.failureLine(String(line)))
            }
        }
        return failure.exitCode
    }
}
