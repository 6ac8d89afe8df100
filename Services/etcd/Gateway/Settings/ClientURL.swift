import Flotilla
import FlotillaServing
import FlotillaText

/// The URL at which etcd clients reach a gateway.
struct ClientURL: Hashable, Sendable, CustomStringConvertible {
    let scheme: String
    let host: String
    var port: Int

    init(scheme: String, _ address: NodeAddress) {
        (self.scheme, host, port) = (scheme, address.host, Int(address.port))
    }

    /// Creates a URL from a scheme and an authority.
    ///
    /// - Returns: `nil` unless `authority` has the form `HOST:PORT`.
    init?(scheme: String, authority: String) {
        // The parse error can be discarded, because the callers report their own error or fall back to another URL.
        guard !authority.contains(where: "/@#?=".contains), let address = try? TypedText.address(authority),
            address.port != 0
        else { return nil }
        self.init(scheme: scheme, address)
    }

    init(_ text: String, scheme: String, of setting: String) throws {
        let rest = text.dropFirst("\(scheme)://".count).dropLast(text.hasSuffix("/") ? 1 : 0)
        guard text.hasPrefix("\(scheme)://"), let url = Self(scheme: scheme, authority: String(rest)) else {
            throw ServiceSettingError(setting, "'\(text)' is not \(scheme)://HOST:PORT")
        }
        try url.checkHost(for: setting)
        self = url
    }

    func checkHost(for setting: String) throws {
        guard host == "0.0.0.0" || host == "::" else { return }
        throw ServiceSettingError(setting, "clients can't connect to \(host); give a URL that they reach")
    }

    var description: String { "\(scheme)://" + (host.contains(":") ? "[\(host)]" : host) + ":\(port)" }
}
