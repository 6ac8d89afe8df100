import FlotillaNode
import FlotillaText
import FlotillaWire
import Foundation

/// Reads the default settings of a store's node from the same environment variables that `flotilla-node` uses.
struct StoreDefaults {
    /// The environment variables. Tests substitute their own values.
    var environment = ProcessInfo.processInfo.environment

    /// Warnings about environment variables that are set but have no effect.
    var notes: [String] { VariableReader.storeNode.notes(on: environment) }

    /// Creates a configuration from the arguments, and reads missing values from the environment.
    ///
    /// - Throws: `FlotillaError` with the code `invalidArgument` if a variable or an argument is invalid. The message
    ///   names the variable or argument. Throws `NameError` if no valid node name can be derived from the address.
    func configuration(name: NodeName?, listen: NodeAddress?, directory: String?) throws -> NodeConfiguration {
        let listen =
            try listen ?? setting("FLOTILLA_LISTEN") { try TypedText.address($0) }
            ?? NodeAddress(host: "127.0.0.1", port: 7401)
        let name =
            try name ?? setting("FLOTILLA_NAME") { try NodeName(TypedText.word($0)) }
            ?? NodeName("\(listen)".replacing(":", with: "-"))
        let directory =
            try directory.map { try Self.read($0, of: "directory", TypedText.path) }
            ?? setting("FLOTILLA_DATA_DIR", TypedText.path) ?? "flotilla-\(name)"
        var configuration = NodeConfiguration(name: name, listen: listen, dataDirectory: directory)
        configuration.certsDirectory = try setting("FLOTILLA_CERTS_DIR") { TypedText.word($0) }
        configuration.accessFile = try setting("FLOTILLA_ACCESS_FILE") { TypedText.word($0) }
        configuration.tls = try setting("FLOTILLA_TLS") { text in
            if let mode = TypedText.choice(text, of: TLSMode.allCases.map { ($0.rawValue, $0) }) { return mode }
            throw FlotillaError(.invalidArgument, "'\(text)' is not one of off, accept and require")
        }
        return configuration
    }

    private func setting<Value>(_ key: String, _ read: (String) throws -> Value) throws -> Value? {
        guard let text = environment[key], !text.isEmpty else { return nil }
        return try Self.read(text, of: key, read)
    }

    private static func read<Value>(_ text: String, of key: String, _ read: (String) throws -> Value) throws -> Value {
        do { return try read(text) } catch { throw FlotillaError(.invalidArgument, "\(key): \(error)") }
    }
}
