import FlotillaText
import FlotillaWire
import Foundation
import Logging

/// An invalid setting of a service.
package struct ServiceSettingError: Error, CustomStringConvertible {
    package let description: String

    /// Creates an error for the setting `name`, which is spelled as in the documentation.
    package init(_ name: String, _ reason: String) { description = "\(name): \(reason)" }

    /// Runs `read`, and attributes any error to the setting `name`.
    package static func attributing<Value>(
        to name: String, _ read: () async throws -> Value
    ) async throws(ServiceSettingError) -> Value {
        do { return try await read() } catch { throw ServiceSettingError(name, "\(error)") }
    }
}

/// Reads a service's settings. Each setting comes from a command-line option or else from an environment variable,
/// whose name is `FLOTILLA_` followed by the option's name in upper case.
package struct ServiceSettings: Sendable {
    private let environment: [String: String]

    /// Creates a reader for the given environment variables.
    package init(environment: [String: String] = ProcessInfo.processInfo.environment) {
        self.environment = environment
        _ = ServiceProgram.startTime
    }

    /// Returns the flag's value, or else the environment variable's. A variable's value is trimmed of spaces and line
    /// ends, and an empty variable counts as unset.
    package func text(_ name: String, _ flag: String?) -> String? {
        flag ?? variable(name).map { TypedText.word($0) }
    }

    private func variable(_ name: String) -> String? {
        let value = environment["FLOTILLA_" + name.uppercased().replacing("-", with: "_")]
        return value.flatMap { TypedText.word($0).isEmpty ? nil : $0 }
    }

    /// Returns a setting that names a file or directory that may be created, or `nil` if the setting is not given.
    /// Throws if the path is invalid.
    package func path(_ name: String, _ flag: String?) throws -> String? {
        guard let text = flag ?? variable(name) else { return nil }
        do { return try TypedText.path(text) } catch { throw ServiceSettingError(name, error.description) }
    }

    /// The elements of a comma-separated list. Throws if the list is given but empty.
    package func list(_ name: String, _ flag: String?) throws -> [String]? {
        guard let elements = text(name, flag).map(TypedText.list) else { return nil }
        guard !elements.isEmpty else { throw ServiceSettingError(name, "the list is empty") }
        return elements
    }

    /// Parses a setting of the form `HOST:PORT`. Returns `nil` if the setting is not given.
    package func address(_ name: String, _ flag: String?) throws -> NodeAddress? {
        try text(name, flag).map { try Self.address($0, of: name) }
    }

    private static func address(_ text: String, of name: String) throws -> NodeAddress {
        do { return try TypedText.address(text) } catch { throw ServiceSettingError(name, "\(error)") }
    }

    /// Parses a numeric setting, and throws unless it is within `range`. Returns `nil` if the setting is not given.
    package func number<Number: LosslessStringConvertible & Comparable>(
        _ name: String, _ flag: String?, in range: ClosedRange<Number>
    ) throws -> Number? {
        guard let text = text(name, flag).map({ TypedText.word($0) }) else { return nil }
        guard let number = Number(text), range.contains(number) else {
            throw ServiceSettingError(name, "'\(text)' is not a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    /// Parses a setting whose value is one of the cases of an enum. Returns `nil` if the setting is not given.
    package func choice<Value: RawRepresentable<String> & CaseIterable>(
        _ name: String, _ flag: String?, of type: Value.Type = Value.self
    ) throws -> Value? {
        guard let text = text(name, flag) else { return nil }
        guard let value = TypedText.choice(text, of: Value.allCases.map { ($0.rawValue, $0) }) else {
            let all = Value.allCases.map(\.rawValue).joined(separator: ", ")
            throw ServiceSettingError(name, "'\(text)' is not one of \(all)")
        }
        return value
    }

    /// Returns a Boolean setting: `true` if the command-line flag is set, and otherwise the value of the environment
    /// variable, which defaults to `false`.
    package func flag(_ name: String, _ isSet: Bool) throws -> Bool {
        guard !isSet, let text = text(name, nil) else { return isSet }
        guard let value = TypedText.choice(text, of: [("true", true), ("false", false)]) else {
            throw ServiceSettingError(name, "'\(text)' is neither true nor false")
        }
        return value
    }

    /// Returns the addresses in the `endpoints` setting, which defaults to `127.0.0.1:7401`.
    package func endpoints(_ flags: [String]) throws -> [NodeAddress] {
        try (list("endpoints", flags.joinedList) ?? ["127.0.0.1:7401"]).map { try Self.address($0, of: "endpoints") }
    }

    /// Returns a logger with the configured level and format.
    package func logger(_ label: String, level: String?, format: String?) throws -> Logger {
        let level = try choice("log-level", level, of: Logger.Level.self) ?? .info
        let format = try choice("log-format", format, of: LogFormat.self) ?? .text
        return Logger(label: label) { LineLogHandler(logLevel: level, format: format, label: $0) }
    }
}
