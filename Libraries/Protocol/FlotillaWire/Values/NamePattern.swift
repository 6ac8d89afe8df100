/// A pattern for names, in which `*` matches any sequence of characters.
package struct NamePattern: Equatable, Sendable {
    /// The characters of the pattern, with `nil` for each wildcard.
    ///
    /// Names are equal if their characters are equal, regardless of Unicode normalisation, so a pattern must also
    /// compare characters. Otherwise a differently encoded name could bypass a pattern and still refer to the same
    /// object.
    private let parts: [Character?]

    /// Creates a pattern in which every `*` is a wildcard.
    package init(_ text: String) { self.init(between: text.split(separator: "*", omittingEmptySubsequences: false)) }

    /// Creates a pattern by joining `texts` with wildcards. A `*` within a text is a literal character.
    package init(between texts: [some StringProtocol]) {
        parts = Array(texts.map { $0.map { Character?.some($0) } }.joined(separator: [nil]))
    }

    /// Whether the pattern matches every name.
    package var matchesAll: Bool { !parts.isEmpty && parts.allSatisfy { $0 == nil } }

    /// Returns whether the pattern matches the whole of `name`.
    ///
    /// A mismatch backtracks only to the most recent wildcard, so the running time is bounded by the product of both
    /// lengths.
    package func matches(_ name: String) -> Bool {
        let text = Array(name)
        var (place, wanted) = (0, 0)
        var retry: (place: Int, wanted: Int)?
        while place < text.count {
            if wanted < parts.count, parts[wanted] == nil {
                retry = (place, wanted)
                wanted += 1
            } else if wanted < parts.count, parts[wanted] == text[place] {
                place += 1
                wanted += 1
            } else if let last = retry {
                retry = (last.place + 1, last.wanted)
                place = last.place + 1
                wanted = last.wanted + 1
            } else {
                return false
            }
        }
        return parts[wanted...].allSatisfy { $0 == nil }
    }
}
