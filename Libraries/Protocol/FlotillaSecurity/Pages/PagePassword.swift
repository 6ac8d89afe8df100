import Crypto
import FlotillaWire

/// The password that protects the HTTP status and metrics pages, loaded from a file.
package struct PagePassword: Sendable {
    private let key = SymmetricKey(size: .bits256)
    private let code: HMAC<SHA256>.MAC

    /// Reads the password from a one-line file that must not be accessible to all users. Surrounding whitespace is
    /// ignored, as Prometheus ignores it.
    package init(_ file: SecurityFile) throws(SecurityFileError) {
        try file.requireSecrecy()
        let characters = try file.text.unicodeScalars
        guard let first = characters.firstIndex(where: { !$0.properties.isWhitespace }),
            let last = characters.lastIndex(where: { !$0.properties.isWhitespace })
        else { throw SecurityFileError("\(file.path) has no password") }
        let password = String(characters[first...last])
        guard !password.utf8.contains(where: { $0 < 0x20 }) else {
            throw SecurityFileError("\(file.path) must have one line with the password, and nothing else")
        }
        code = HMAC<SHA256>.authenticationCode(for: Array(password.utf8), using: key)
    }

    /// Returns whether `given` is the password. The comparison takes constant time, so its timing reveals nothing about
    /// the password.
    package func matches(_ given: [UInt8]) -> Bool {
        HMAC<SHA256>.isValidAuthenticationCode(code, authenticating: given, using: key)
    }
}

extension WatchedFiles where Files == SecurityFile, Value == PagePassword {
    /// Loads a password file, and returns a watcher for the file with the initial password.
    package static func password(_ path: String) async throws(SecurityFileError) -> (WatchedFiles, PagePassword) {
        try await open { () throws(SecurityFileError) in
            try SecurityFile(path)
        } check: { (file) async throws(SecurityFileError) in
            try PagePassword(file)
        }
    }
}
