import FlotillaText
import Foundation
import Synchronization

/// An output stream of a command: standard output, standard error, or a buffer in tests. After a write has failed, all
/// further writes are discarded.
package struct ControlOutput: Sendable {
    /// Thrown to stop a command whose output can't be written.
    package struct Ended: Error {
        package init() {}
    }

    /// Holds the first write error. This is a class, so that all copies of a `ControlOutput` share the error.
    private final class Outcome: Sendable {
        let error = Mutex<(any Error)?>(nil)
    }

    private let body: @Sendable ([UInt8]) throws -> Void
    private let outcome = Outcome()
    /// Whether the output is a terminal.
    package let isTerminal: Bool

    /// Creates an output that passes its bytes to `body`.
    package init(_ body: @escaping @Sendable ([UInt8]) throws -> Void) { self.init(isTerminal: false, body) }

    package init(isTerminal: Bool, _ body: @escaping @Sendable ([UInt8]) throws -> Void) {
        self.isTerminal = isTerminal
        self.body = body
    }

    /// The process's standard output.
    package static let standardOutput = ControlOutput(ofProcess: STDOUT_FILENO)
    /// The process's standard error.
    package static let standardError = ControlOutput(ofProcess: STDERR_FILENO)

    private init(ofProcess file: Int32) {
        self.init(isTerminal: isatty(file) == 1) { try writeAll($0, to: file) }
    }

    /// Writes bytes to the output, or records the error if the write fails. Concurrent writes are serialized.
    package func write(_ bytes: [UInt8]) {
        outcome.error.withLock { first in
            guard first == nil else { return }
            do { try body(bytes) } catch { first = error }
        }
    }

    /// Writes a line of text. Control characters other than line feeds and tabs are escaped, because a terminal would
    /// interpret them.
    package func line(_ text: String) { write(VisibleText.lines(Array(text.utf8)) + [UInt8(ascii: "\n")]) }

    /// The error of a failed write, if any. A pipe whose reader has exited is not considered an error.
    package var failure: (any Error)? {
        let error = outcome.error.withLock { $0 }
        return (error as? WriteError)?.isUnread == true ? nil : error
    }

    /// Throws `Ended` if any write has failed, so that the command stops early.
    package func check() throws { if outcome.error.withLock({ $0 != nil }) { throw Ended() } }
}

/// A failed write to the output of the process.
private struct WriteError: Error, CustomStringConvertible {
    let number: Int32

    /// Whether the output has no reader: either the reader has exited, as `head` does, or the descriptor is not open.
    var isUnread: Bool { number == EPIPE || number == EBADF }
    var description: String { "can't write the output: \(String(cString: strerror(number)))" }
}

private func writeAll(_ bytes: [UInt8], to file: Int32) throws(WriteError) {
    var rest = bytes[...]
    while !rest.isEmpty {
        let count = rest.withUnsafeBytes { write(file, $0.baseAddress, $0.count) }
        if count >= 0 {
            rest = rest.dropFirst(count)
        } else if errno == EAGAIN {
            // Wait until the descriptor is writable, because another process has made the terminal or pipe
            // non-blocking.
            var place = pollfd(fd: file, events: Int16(POLLOUT), revents: 0)
            _ = poll(&place, 1, -1)
        } else if errno != EINTR {
            throw WriteError(number: errno)
        }
    }
}

/// The outputs, the input and the environment of a command.
package struct ControlContext: Sendable {
    /// The stream for a command's results, normally standard output.
    package var output: ControlOutput
    /// The stream for errors, notes and progress messages, normally standard error.
    package var errors: ControlOutput
    /// The environment variables.
    package var environment: [String: String]
    /// The descriptor from which standard input is read.
    package var standardInput = STDIN_FILENO
    /// Formats the line of a note, for example with a priority for journald.
    package var noteLine: @Sendable (String) -> String = { $0 }
    /// Formats each line of an error message.
    package var failureLine: @Sendable (String) -> String = { $0 }
    /// Whether the running command is an `OperatorCommand`.
    package var isOperator = false

    /// Creates a context that reads the standard input of the process.
    package init(output: ControlOutput, errors: ControlOutput, environment: [String: String]) {
        self.output = output
        self.errors = errors
        self.environment = environment
    }

    /// The context of this process.
    package static var process: ControlContext {
        ControlContext(
            output: .standardOutput, errors: .standardError, environment: ProcessInfo.processInfo.environment)
    }

    /// Prints a one-line note about input that is unused, or is read in a way that the user may not intend.
    package func note(_ text: String) { errors.line(noteLine("note: \(VisibleText.line(text))")) }

    /// Writes a value to `output` as one line of JSON with sorted keys.
    package func json(_ value: some Encodable) throws { output.write(try JSON.encode(value) + [UInt8(ascii: "\n")]) }
}

package enum JSON {
    /// Encodes a value as one line of JSON with sorted keys.
    package static func encode(_ value: some Encodable) throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return VisibleText.json(Array(try encoder.encode(value)))
    }
}
