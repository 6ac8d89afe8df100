/// Names that have something in common: `*` stands for any characters.
@_documentation(visibility: internal)
public struct NamePattern: Equatable, Sendable {
    /// `nil` for any characters.
    ///
    /// Names are the same when their characters are, however an accent is encoded; so characters are compared here too.
    /// Otherwise a name could be written in a way that a pattern does not match and that is found all the same.
    private let parts: [Character?]

    /// A pattern as people write it.
    public init(_ text: String) { self.init(between: text.split(separator: "*", omittingEmptySubsequences: false)) }

    /// The pattern that has any characters between these texts, in which a `*` is one.
    package init(between texts: [some StringProtocol]) {
        parts = Array(texts.map { $0.map { Character?.some($0) } }.joined(separator: [nil]))
    }

    /// Whether it stands for every name.
    public var matchesAll: Bool { !parts.isEmpty && parts.allSatisfy { $0 == nil } }

    /// Whether it stands for this name.
    ///
    /// Goes on behind the last `*` when something does not fit, so that it takes no more than the product of both lengths.
    public func matches(_ name: String) -> Bool {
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
