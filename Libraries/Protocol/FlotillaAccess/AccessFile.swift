import FlotillaWire

/// The parsed rules of an access file, which grant permissions on clusters to the names in certificates.
///
/// ```
/// client/app       write     orders*
/// client/exporter  observe   *
/// node/n4          none      *        # its key was stolen
/// ```
///
/// `*` matches any sequence of characters, and `#` starts a comment. Special characters in a name, such as spaces or
/// quotes, are percent-encoded, as in certificates. The permissions of all matching lines are combined, but `none`
/// overrides all other lines. Nodes have all permissions, so the only valid rule for a node is `none`.
package struct AccessFile: Equatable, Sendable {
    struct Line: Equatable, Sendable {
        var role: CertifiedName.Role
        var names: NamePattern
        /// The permission that the line grants, or `nil` if the line denies access with `none`.
        var right: Right?
        var clusters: NamePattern
    }

    let lines: [Line]

    /// Parses the text of an access file. Throws if a line is invalid or the file has no rules.
    package init(_ text: String) throws(AccessFileError) {
        var lines: [Line] = []
        // Split only at LF, CRLF and CR, so that the line numbers in errors match those in a text editor.
        let all = text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" || $0 == "\r" }
        for (number, line) in zip(1..., all) {
            do throws(Line.Mistake) {
                let words = try Line.words(of: line)
                if !words.isEmpty { lines.append(try Line(words)) }
            } catch { throw AccessFileError(line: number, reason: error.text) }
        }
        // Reject a file without rules. Such a file is probably truncated or half written, and would lock out every
        // client.
        guard !lines.isEmpty else {
            throw AccessFileError(line: nil, reason: "it has no rules, so no client has any permission")
        }
        self.lines = lines
    }

    /// Returns the permissions that the file grants to the node or client with the given certificate name.
    package func grants(to name: CertifiedName) -> Grants {
        Grants(name: name, lines: lines.filter { $0.role == name.role && $0.names.matches(name.name) })
    }
}

/// An error that describes why an access file is invalid.
package struct AccessFileError: Error, Equatable, CustomStringConvertible {
    /// The number of the invalid line, starting at 1, or `nil` if the error concerns the whole file.
    package let line: Int?
    /// A human-readable explanation of the error.
    package let reason: String
    /// The line number, if any, followed by the reason.
    package var description: String { line.map { "line \($0): \(reason)" } ?? reason }
}

extension AccessFile.Line {
    struct Mistake: Error {
        var text: String
        init(_ text: String) { self.text = text }
    }

    private static let rights = (Right.allCases.map(\.rawValue) + ["none"]).joined(separator: ", ")

    /// Splits a line into words, ignoring any comment. Throws if the line contains characters that could make an editor
    /// display a different rule from the one that is parsed.
    fileprivate static func words(of line: Substring) throws(Mistake) -> [Substring] {
        // Reject unusual line separators, such as U+2028, between text. Some editors show a line break there, while
        // others show the following text as part of a comment.
        let parts = line.split(whereSeparator: \.isNewline).filter { !$0.allSatisfy(\.isWhitespace) }
        if parts.count > 1, let sign = line.first(where: \.isNewline) {
            throw Mistake("it has the separator \(code(of: sign)) in it: use an ordinary line break")
        }
        let words = line.split { $0.unicodeScalars.allSatisfy(\.properties.isWhitespace) }
            .prefix { $0.unicodeScalars.first != "#" }
        if let sign = words.joined().first(where: isDisguised) {
            throw Mistake("it has \(code(of: sign)) in it, a sign with a mark that is hard to see: remove the mark")
        }
        return Array(words)
    }

    /// Returns whether `sign` looks like a plain character but is parsed differently: a syntax character with a
    /// combining mark, or an ASCII character with an invisible mark. For example, `*` with a mark is not a wildcard.
    private static func isDisguised(_ sign: Character) -> Bool {
        let scalars = sign.unicodeScalars
        guard scalars.count > 1 else { return false }
        if scalars.contains(where: { "*#/".unicodeScalars.contains($0) || $0.properties.isWhitespace }) { return true }
        return scalars.contains(where: \.isASCII)
            && scalars.allSatisfy { $0.isASCII || $0.properties.isDefaultIgnorableCodePoint }
    }

    private static func code(of sign: Character) -> String { PercentCode.encode(String(sign)) }

    fileprivate init(_ words: [Substring]) throws(Mistake) {
        guard words.count == 3 else {
            throw Mistake(
                """
                it has \(words.count == 1 ? "one word" : "\(words.count) words") and needs three: client/NAME, a \
                permission, and clusters; a space in a name is written %20
                """)
        }
        let who = words[0].split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard who.count == 2, let role = CertifiedName.Role(rawValue: String(who[0])) else {
            throw Mistake("'\(words[0])' begins neither with client/ nor with node/")
        }
        let right = Right(rawValue: String(words[1]))
        guard right != nil || words[1] == "none" else { throw Mistake("'\(words[1])' is not one of \(Self.rights)") }
        self.init(
            role: role, names: try Self.pattern(who[1]), right: right, clusters: try Self.pattern(words[2]))
        guard role == .client || (right == nil && clusters.matchesAll) else {
            throw Mistake("nodes may do everything, or nothing with '\(words[0]) none *'")
        }
    }

    /// Parses a name pattern. Throws if the pattern cannot match any valid name, because a `none` rule with such a
    /// pattern would silently have no effect.
    private static func pattern(_ text: Substring) throws(Mistake) -> NamePattern {
        guard !text.isEmpty else { throw Mistake("a name is missing after the /") }
        if let sign = text.first(where: Self.isMisplaced) {
            throw Mistake(
                "'\(text)' has '\(sign)' in it: write \(code(of: sign)) if that belongs to the name, and a "
                    + "space before a comment")
        }
        var texts: [String] = []
        for part in text.split(separator: "*", omittingEmptySubsequences: false) {
            guard let decoded = PercentCode.decode(part) else {
                throw Mistake("'\(text)' is not percent-encoded; % itself is written %25")
            }
            texts.append(decoded)
        }
        // Validate the pattern as a cluster name, because client, node and cluster names all follow the same rule.
        do { _ = try ClusterName(texts.joined(separator: "*")) } catch {
            throw Mistake("'\(text)' is not a valid name: \(error.reason); each name needs a line of its own")
        }
        return NamePattern(between: texts)
    }

    /// Returns whether `sign` is probably a mistake in a name: a `#` that was meant to start a comment, a quotation
    /// mark, or an invisible character.
    private static func isMisplaced(_ sign: Character) -> Bool {
        sign == "#"
            || sign.unicodeScalars.allSatisfy {
                $0.properties.isQuotationMark || $0.properties.isDefaultIgnorableCodePoint
            }
    }
}
