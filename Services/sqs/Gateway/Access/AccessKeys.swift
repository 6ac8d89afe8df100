import FlotillaSecurity

/// The contents of an access key file.
struct AccessKeys: Sendable {
    struct Key: Equatable, Sendable {
        let secret: String
        let tenant: TenantName
    }

    private static let secretLengthMin = 16

    private var keys: [String: Key] = [:]
    let hasSeveralTenants: Bool

    /// Parses lines of the form `ID SECRET [TENANT]`. Errors never quote the file, because any word may be a secret.
    init(_ text: String, path: String) throws(SecurityFileError) {
        for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            func failure(_ reason: String) -> SecurityFileError {
                SecurityFileError("\(path), line \(index + 1): \(reason)")
            }
            let words = line.split(whereSeparator: \.isWhitespace).prefix { !$0.hasPrefix("#") }.map(String.init)
            if words.isEmpty { continue }
            guard (2...3).contains(words.count) else {
                throw failure("a line must have an ID, a secret and optionally a tenant, separated by spaces")
            }
            guard words[0].isIdentifier(ofAtMost: 128) else {
                throw failure("an ID must consist of up to 128 letters, digits, hyphens and underscores")
            }
            guard words[1].utf8.allSatisfy({ (0x21...0x7e).contains($0) && !"\"'".utf8.contains($0) }) else {
                throw failure("a secret must consist of printable ASCII characters, without quotation marks")
            }
            guard words[1].count >= Self.secretLengthMin else {
                throw failure("a secret must have at least \(Self.secretLengthMin) characters")
            }
            guard let tenant = words.count == 3 ? TenantName(words[2]) : .default else {
                throw failure("a tenant's name must consist of up to 64 letters, digits, hyphens and underscores")
            }
            guard keys.updateValue(Key(secret: words[1], tenant: tenant), forKey: words[0]) == nil else {
                throw failure("an earlier line has the same ID")
            }
        }
        hasSeveralTenants = Set(keys.values.map(\.tenant)).count > 1
    }

    subscript(id: String) -> Key? { keys[id] }

    /// Loads a key file, and returns a watcher for the file with the initial keys.
    static func watch(_ path: String) async throws(SecurityFileError) -> (WatchedFiles<SecurityFile, Self>, Self) {
        try await WatchedFiles.open { () throws(SecurityFileError) in
            try SecurityFile(path)
        } check: { (file) async throws(SecurityFileError) in
            try file.requireSecrecy()
            return try AccessKeys(file.text, path: path)
        }
    }
}
