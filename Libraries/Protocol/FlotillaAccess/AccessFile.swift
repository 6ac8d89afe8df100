import FlotillaWire

/// What the access file says: who may do what to which clusters.
///
/// ```
/// client/app       write     orders*
/// client/exporter  observe   *
/// node/n4          none      *        # its key was stolen
/// ```
///
/// `*` stands for any characters, `#` begins a comment. What can't stand there as it is, such as a space or a quote, is
/// percent-encoded, as in certificates. The rights of all lines that match add up, and `none` beats them all. Nodes may do
/// everything, so they have no line but for `none`.
public struct AccessFile: Equatable, Sendable {
    struct Line: Equatable, Sendable {
        var role: CertifiedName.Role
        var names: NamePattern
        /// `nil` for `none`.
        var right: Right?
        var clusters: NamePattern
    }

    let lines: [Line]

    /// Reads the text of the file.
    public init(_ text: String) throws(AccessFileError) {
        var lines: [Line] = []
        // Lines are numbered as editors do it.
        let all = text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" || $0 == "\r" }
        for (number, line) in zip(1..., all) {
            do throws(Line.Mistake) {
                let words = try Line.words(of: line)
                if !words.isEmpty { lines.append(try Line(words)) }
            } catch { throw AccessFileError(line: number, reason: error.text) }
        }
        // Whoever empties the file, or has only begun to write it, does not mean to cut everybody off.
        guard !lines.isEmpty else {
            throw AccessFileError(line: nil, reason: "it has no rules, so no client has any permission")
        }
        self.lines = lines
    }

    /// What the file gives to whoever has a certificate.
    public func grants(to name: CertifiedName) -> Grants {
        Grants(name: name, lines: lines.filter { $0.role == name.role && $0.names.matches(name.name) })
    }
}

/// What is wrong with an access file.
public struct AccessFileError: Error, Equatable, CustomStringConvertible {
    /// The number of the line, from 1 on; `nil` for the file as a whole.
    public let line: Int?
    /// What is wrong.
    public let reason: String
    /// Where, and what.
    public var description: String { line.map { "line \($0): \(reason)" } ?? reason }
}

extension AccessFile.Line {
    struct Mistake: Error {
        var text: String
        init(_ text: String) { self.text = text }
    }

    private static let rights = (Right.allCases.map(\.rawValue) + ["none"]).joined(separator: ", ")

    /// The words before the comment. Refuses a line that people would see as something else than what is read.
    fileprivate static func words(of line: Substring) throws(Mistake) -> [Substring] {
        // One editor begins a new line here, and another shows the rest as a part of the comment.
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

    /// Whether a mark clings to a sign of the syntax, or one that nobody sees to any plain character. `*` with such a mark
    /// matches nothing but itself.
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

    /// Whatever stands for no name that somebody can have is a mistake: a line that takes a right away would have no effect.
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
        // The rule is the same for all names.
        do { _ = try ClusterName(texts.joined(separator: "*")) } catch {
            throw Mistake("'\(text)' is not a valid name: \(error.reason); each name needs a line of its own")
        }
        return NamePattern(between: texts)
    }

    /// Whether a sign has hardly been meant as a part of a name: a comment that follows without a space, quotes, and what nobody
    /// sees.
    private static func isMisplaced(_ sign: Character) -> Bool {
        sign == "#"
            || sign.unicodeScalars.allSatisfy {
                $0.properties.isQuotationMark || $0.properties.isDefaultIgnorableCodePoint
            }
    }
}
