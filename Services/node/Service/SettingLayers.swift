import Configuration
import FlotillaText
import Foundation
import Yams

/// The settings of a node from all the places that they may come from: flag over environment over file.
struct SettingLayers {
    private let reader: ConfigReader

    /// Takes the layers together.
    ///
    /// - Parameters:
    ///   - flags: what was given on the command line, lists joined by commas.
    ///   - environment: the process's; only names that begin with `FLOTILLA_` count. An empty value is none, but
    ///     for a list, which it empties.
    ///   - file: path of a YAML or JSON file; an empty one is none.
    /// - Throws: `SettingError` when the file can't be read or holds a key that is no setting or has the wrong shape.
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
        for (name, node) in try mapping(in: file) {
            let name = name.string ?? "?"
            // A key that nobody reads is a typing error that would go unnoticed.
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

    /// Refuses a list or a mapping that nobody would read.
    private static func checkShape(of node: Node, _ key: SettingKey, in file: String) throws {
        if let inner = node.mapping?.keys.lazy.compactMap({ $0.string.flatMap(SettingKey.init) }).first {
            throw SettingError(
                inner, "is indented below \(key.rawValue); each setting begins at the start of its line (in \(file))")
        }
        guard key.isList else {
            throw SettingError(key, "takes one value, not a \(node.mapping == nil ? "list" : "mapping") (in \(file))")
        }
    }

    /// The text of a setting. Word processors and web pages turn its quotes into others, which YAML takes for letters.
    private static func plainText(_ scalar: Node.Scalar, of name: String, in file: String) throws -> String {
        let text = scalar.string
        guard scalar.style == .plain, text.count > 1, let first = text.first, let last = text.last,
            "“”„‘’‚".contains(first), "“”‘’".contains(last)
        else { return text }
        throw SettingError(key: name, "\(text) has quotes that YAML does not know; write \" or ' (in \(file))")
    }

    /// The elements of a list. One of NAME=VALUE may also be written with a line NAME: VALUE for each.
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

    private static func mapping(in file: String) throws -> Node.Mapping {
        let text: String
        do {
            text = try SavedText.decode([UInt8](Data(contentsOf: URL(fileURLWithPath: file))))
        } catch let finding as FileFinding {
            throw SettingError(key: "config", "can't read \(file): \(finding)")
        } catch {
            throw SettingError(key: "config", "can't read \(file): \(error.localizedDescription)")
        }
        let node: Node?
        // Who copies settings from a page gets spaces around their names that YAML takes for letters.
        let plain = text.replacing(/(?m)^[ \u{A0}]*[a-z-]+:[ \u{A0}]+/) { $0.output.replacing("\u{A0}", with: " ") }
        do { node = try Yams.compose(yaml: plain) } catch {
            // The parser takes several lines, and points at the place with a ^.
            let lines = "\(error)".split(whereSeparator: \.isNewline).map { TypedText.word($0) }
            let reason = lines.filter { $0 != "^" }.joined(separator: " ")
            throw SettingError(key: "config", "\(file) is neither YAML nor JSON: \(reason)")
        }
        guard let node else { return [:] }
        guard let mapping = node.mapping else {
            throw SettingError(key: "config", "\(file) has no settings; each is written NAME: VALUE")
        }
        return mapping
    }

    /// The text of a setting; `nil` when no layer has it.
    func text(_ key: SettingKey) -> String? {
        let text = reader.string(forKey: ConfigKey([key.rawValue]))
        // Earlier releases have kept data in directories whose names end with anything.
        return key == .dataDirectory || key == .walDataDirectory ? text : text.map { TypedText.word($0) }
    }

    /// The elements of a setting that is a list.
    func list(_ key: SettingKey) -> [String] {
        if let text = text(key) { return TypedText.list(text) }
        return reader.stringArray(forKey: ConfigKey([key.rawValue])) ?? []
    }

    /// A setting that must be there.
    func required(_ key: SettingKey) throws -> String {
        guard let text = text(key), !text.isEmpty else {
            throw SettingError(key, "must be given (--\(key.rawValue))")
        }
        return text
    }

    /// A whole number above zero.
    func size(_ key: SettingKey) throws -> Int? {
        guard let text = text(key) else { return nil }
        guard let number = Int(text), number > 0 else {
            throw SettingError(key, "'\(text)' is not a whole number above zero")
        }
        return number
    }

    /// A whole number from zero on.
    func count(_ key: SettingKey, atLeast least: Int = 0, atMost most: Int) throws -> Int? {
        guard let text = text(key) else { return nil }
        guard let number = Int(text), (least...most).contains(number) else {
            throw SettingError(key, "'\(text)' is not a whole number from \(least) to \(most)")
        }
        return number
    }

    /// A number of seconds above zero and up to a day, with three digits after the point at most that count.
    func seconds(_ key: SettingKey) throws -> Duration? {
        guard let text = text(key) else { return nil }
        guard let number = Double(text), number >= 0.001, number <= 86_400 else {
            throw SettingError(key, "'\(text)' is not a number of seconds above zero and up to a day")
        }
        return .milliseconds(Int64((number * 1_000).rounded()))
    }

    /// One of some words.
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
    /// Whether it stands for no value.
    fileprivate var isNothing: Bool {
        string.isEmpty || style == .plain && ["~", "null", "Null", "NULL"].contains(string)
    }
}
