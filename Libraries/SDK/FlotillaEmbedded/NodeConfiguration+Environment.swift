import FlotillaNode
import FlotillaText
import FlotillaWire

extension NodeConfiguration {
    /// Sets the security settings from the environment variables that `flotilla-node` reads. An empty variable counts
    /// as unset.
    mutating func readSecurity(from environment: [String: String]) throws(FlotillaError) {
        func text(_ name: String) -> String? {
            environment[name].map { TypedText.word($0) }.flatMap { $0.isEmpty ? nil : $0 }
        }
        certsDirectory = text("FLOTILLA_CERTS_DIR")
        accessFile = text("FLOTILLA_ACCESS_FILE")
        guard let mode = text("FLOTILLA_TLS") else { return }
        tls = TypedText.choice(mode, of: TLSMode.allCases.map { ($0.rawValue, $0) })
        guard tls != nil else {
            throw FlotillaError(.invalidArgument, "FLOTILLA_TLS: '\(mode)' is not one of off, accept and require")
        }
    }
}
