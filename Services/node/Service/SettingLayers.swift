import Configuration
import FlotillaText
import Yams

/// Looks up a node's settings in all of their sources. Command-line options override environment variables, which
/// override the configuration file.
struct SettingLayers {
    private let reader: ConfigReader

    /// Combines the sources of settings.
    ///
    /// - Parameters:
    ///   - flags: the options from the command line, with lists joined by commas.
    ///   - environment: the environment variables, of which only those that begin with `FLOTILLA_` are used. An empty
    ///     variable is ignored, except for a list setting, where it means an empty list.
    ///   - file: the path of a YAML or JSON file; `nil` or an empty string for no file.
    /// - Throws: `SettingError` if the file can't be read, contains an unknown key, or has a value of the wrong type.
    init(flags: [SettingKey: String], environment: [String: String], file: String?) throws {
        let given = flags.map { key, value in
            (AbsoluteConfigKey([key.rawValue]), ConfigValue(.string(value), isSecret: false))
        }
        var providers: [any ConfigProvider] = [
            InMemoryProvider(values: Dictionary(uniqueKeysWithValues: given)),
            EnvironmentVariablesProvider(environmentVariables: Self.own(environment)),
        ]
        if let file, !file.isEmpty { providers.append(InMemoryProvider(values: try Self.values(in: file))) }
        reader = ConfigReader(providers: providers)
    }

    private static let prefix = "FLOTILLA_"
    private static let lists: Set<String> = ["PEERS", "CLUSTER_SETTINGS"]

    private static func own(_ environment: [String: String]) -> [String: String] {
        var own: [String: String] = [:]
        for (variable, value) in environment where variable.hasPrefix(prefix) {
            let name = String(variable.dropFirst(prefix.count))
            if !value.isEmpty || lists.contains(name) { own[name] = value }
        }
        return own
    }

    private static func values(in file: String) throws -> [AbsoluteConfigKey: ConfigValue] {
        var values: [AbsoluteConfigKey: ConfigValue] = [:]
        for (name, node) in try SettingsDocument.mapping(in: file) {
            let name = name.string ?? "?"
            // Reject unknown keys, because a misspelled setting would otherwise go unnoticed.
            guard let key = SettingKey(rawValue: name) else {
                throw SettingError(key: name, "no setting has this name (in \(file))")
            }
            let content: ConfigContent
            if let scalar = node.scalar {
                if scalar.isNothing { continue }
                content = .string(try plainText(scalar, of: name, in: file))
            } else {
                guard let elements = elements(of: node) else {
                    throw SettingError(key, "is neither a string nor a list of strings (in \(file))")
                }
                try checkShape(of: node, key, in: file)
                content = .stringArray(elements)
            }
            values[AbsoluteConfigKey([name])] = ConfigValue(content, isSecret: false)
        }
        return values
    }

    /// Throws if a list or mapping is given for a setting that takes a single value, or if another setting is indented
    /// below this setting by mistake.
    private static func checkShape(of node: Node, _ key: SettingKey, in file: String) throws {
        if let inner = node.mapping?.keys.lazy.compactMap({ $0.string.flatMap(SettingKey.init) }).first {
            throw SettingError(
                inner, "is indented below \(key.rawValue); each setting begins at the start of its line (in \(file))")
        }
        guard key.isList else {
            throw SettingError(key, "takes one value, not a \(node.mapping == nil ? "list" : "mapping") (in \(file))")
        }
    }

    /// Returns the text of a scalar value. Throws if the value is enclosed in typographic quotes, as inserted by word
    /// processors and web pages, because YAML would treat them as part of the value.
    private static func plainText(_ scalar: Node.Scalar, of name: String, in file: String) throws -> String {
        let text = scalar.string
        guard scalar.style == .plain, text.count > 1, let first = text.first, let last = text.last,
            "“”„‘’‚".contains(first), "“”‘’".contains(last)
        else { return text }
        throw SettingError(key: name, "\(text) has quotes that YAML does not know; write \" or ' (in \(file))")
    }

    /// Returns the elements of a YAML list, or `nil` if an element is not a scalar. A mapping is accepted too, and each
    /// `NAME: VALUE` becomes the element `NAME=VALUE`.
    private static func elements(of node: Node) -> [String]? {
        var elements: [String] = []
        for element in node.sequence ?? [] {
            guard let text = element.scalar?.string else { return nil }
            elements.append(text)
        }
        for (name, value) in node.mapping ?? [:] {
            guard let name = name.scalar?.string, let value = value.scalar?.string else { return nil }
            elements.append("\(name)=\(value)")
        }
        return elements
    }

    /// Returns the text of a setting, or `nil` if the setting is not given in any source.
    func text(_ key: SettingKey) -> String? {
        let text = reader.string(forKey: ConfigKey([key.rawValue]))
        // Don't trim the paths of data directories, because earlier releases may have created a directory whose name
        // ends in whitespace.
        return key == .dataDirectory || key == .walDataDirectory ? text : text.map { TypedText.word($0) }
    }

    /// Returns the elements of a list setting, or an empty array if the setting is not given.
    func list(_ key: SettingKey) -> [String] {
        if let text = text(key) { return TypedText.list(text) }
        return reader.stringArray(forKey: ConfigKey([key.rawValue])) ?? []
    }

    /// Returns the text of a required setting. Throws if the setting is missing or empty.
    func required(_ key: SettingKey) throws -> String {
        guard let text = text(key), !text.isEmpty else {
            throw SettingError(key, "must be given (--\(key.rawValue))")
        }
        return text
    }

    /// Parses a setting as a positive integer. Returns `nil` if the setting is not given.
    func size(_ key: SettingKey) throws -> Int? {
        guard let text = text(key) else { return nil }
        guard let number = Int(text), number > 0 else {
            throw SettingError(key, "'\(text)' is not a whole number above zero")
        }
        return number
    }

    /// Parses a setting as an integer from `least` to `most`. Returns `nil` if the setting is not given.
    func count(_ key: SettingKey, atLeast least: Int = 0, atMost most: Int) throws -> Int? {
        guard let text = text(key) else { return nil }
        guard let number = Int(text), (least...most).contains(number) else {
            throw SettingError(key, "'\(text)' is not a whole number from \(least) to \(most)")
        }
        return number
    }

    /// Parses a setting as a number of seconds from 0.001 to one day, rounded to milliseconds. Returns `nil` if the
    /// setting is not given.
    func seconds(_ key: SettingKey) throws -> Duration? {
        guard let text = text(key) else { return nil }
        guard let number = Double(text), number >= 0.001, number <= 86_400 else {
            throw SettingError(key, "'\(text)' is not a number of seconds above zero and up to a day")
        }
        return .milliseconds(Int64((number * 1_000).rounded()))
    }

    /// Parses a setting that must be one of the words in `choices`. Returns `nil` if the setting is not given.
    func choice<Choice>(_ key: SettingKey, _ choices: [(word: String, choice: Choice)]) throws -> Choice? {
        guard let text = text(key) else { return nil }
        guard let choice = TypedText.choice(text, of: choices) else {
            let words = choices.map(\.word).joined(separator: ", ")
            throw SettingError(key, "'\(text)' is not one of \(words)")
        }
        return choice
    }
}

extension Node.Scalar {
    /// Whether the scalar is empty or a YAML null.
    fileprivate var isNothing: Bool {
        string.isEmpty || style == .plain && ["~", "null", "Null", "NULL"].contains(string)
    }
}
