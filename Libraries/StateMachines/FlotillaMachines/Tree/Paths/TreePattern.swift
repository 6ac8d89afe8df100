import FlotillaWire
import NIOCore

/// A path with wildcards that selects keys in a tree, such as `"/users/\(name)/**"`.
///
/// `*` matches any text within one path component. The component `**` matches zero or more components. Interpolated
/// text is escaped, and never acts as a wildcard.
///
/// Creating a pattern never fails. Instead, a call that uses the pattern throws if the pattern does not begin with `/`,
/// has an empty component, uses `**` inside a longer component, or is longer than ``Tree/Limits/patternBytes``.
public struct TreePattern: ExpressibleByStringInterpolation, Equatable, Sendable, CustomStringConvertible {
    typealias Part = ArraySlice<TreeInterpolation.Token>

    static let anyParts: Part = [TreeInterpolation.wildcard, TreeInterpolation.wildcard]

    private let tokens: [TreeInterpolation.Token]
    /// The tokens split at each `/`. The first element precedes the first `/`, so it is empty in a valid pattern.
    let parts: [Part]
    private let isWellFormed: Bool

    private init(_ tokens: [TreeInterpolation.Token], isWellFormed: Bool) {
        self.tokens = tokens
        self.isWellFormed = isWellFormed
        parts = tokens.split(separator: UInt16(TreeInterpolation.slash), omittingEmptySubsequences: false)
    }

    /// Creates a pattern from a string that already contains its wildcards and escapes.
    ///
    /// This initializer escapes nothing. To include user input in a pattern, use an interpolated pattern literal
    /// instead.
    public init(encoded text: String) { self.init(stringInterpolation: TreeInterpolation(text)) }

    /// Creates a pattern from a string literal, such as `"/users/*/mail"`.
    public init(stringLiteral text: String) { self.init(encoded: text) }

    /// Creates a pattern from an interpolated literal, escaping the interpolated text.
    public init(stringInterpolation text: TreeInterpolation) { self.init(text.tokens, isWellFormed: text.isWellFormed) }

    var text: Tree.Key { Tree.Key(TreeInterpolation.bytes(of: tokens)) }

    public var description: String { String(decoding: text.bytes, as: UTF8.self) }

    package func check() throws(Tree.Refusal) {
        try Tree.Limits.check(tokens.count, "bytes in a pattern", atMost: Tree.Limits.patternBytes, "patternBytes")
        guard isWellFormed, parts.allSatisfy({ $0 == Self.anyParts || $0.firstRange(of: Self.anyParts) == nil }) else {
            throw Tree.Refusal(
                .invalid,
                "'\(self)' is not a pattern: it must begin with /, have no empty part, and have ** only as a whole part"
            )
        }
    }

    /// Key ranges, in ascending order, that contain all matching keys and possibly other keys.
    package var ranges: [Tree.KeyRange] {
        let prefix = TreeInterpolation.bytes(of: tokens.prefix { $0 != TreeInterpolation.wildcard })
        let parent = Tree.KeyRange(Tree.Key(Array(prefix.dropLast())))
        if wildParts.isEmpty { return [Tree.KeyRange(Tree.Key(prefix))] }
        return (fillsRanges ? [parent] : []) + [Tree.KeyRange(prefix: prefix)]
    }

    /// Whether all keys in `ranges` match.
    package var fillsRanges: Bool { wildParts.allSatisfy { $0 == Self.anyParts } }

    /// The first component that contains a wildcard, and all later components.
    private var wildParts: ArraySlice<Part> { parts.drop { !$0.contains(TreeInterpolation.wildcard) } }
}

extension TreePattern: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(UInt32(tokens.count))
        for token in tokens { buffer.writeLittle(token) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let tokens = try reader.list(limit: Tree.Limits.patternBytes) { (reader) throws(WireError) -> UInt16 in
            try reader.integer()
        }
        guard tokens.allSatisfy({ $0 <= TreeInterpolation.wildcard }) else {
            throw WireError(.malformed, "a pattern has an unknown wildcard")
        }
        self.init(tokens, isWellFormed: true)
    }
}
