import FlotillaWire
import NIOCore

/// A path with wildcards, such as `"/users/\(name)/**"`.
///
/// `*` is any text within one part. A part `**` is any number of parts, also none. Interpolated text is never a wildcard.
public struct TreePattern: ExpressibleByStringInterpolation, Equatable, Sendable, CustomStringConvertible {
    typealias Part = ArraySlice<TreeInterpolation.Token>

    static let anyParts: Part = [TreeInterpolation.wildcard, TreeInterpolation.wildcard]

    private let tokens: [TreeInterpolation.Token]
    /// The first is what comes before the first `/`.
    let parts: [Part]
    private let isWellFormed: Bool

    private init(_ tokens: [TreeInterpolation.Token], isWellFormed: Bool) {
        self.tokens = tokens
        self.isWellFormed = isWellFormed
        parts = tokens.split(separator: UInt16(TreeInterpolation.slash), omittingEmptySubsequences: false)
    }

    /// A whole pattern, with its wildcards and escapes. Don't build that text from a user's input: interpolate instead.
    public init(encoded text: String) { self.init(stringInterpolation: TreeInterpolation(text)) }

    public init(stringLiteral text: String) { self.init(encoded: text) }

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

    /// Ascending ranges that have all matching keys.
    package var ranges: [Tree.KeyRange] {
        let prefix = TreeInterpolation.bytes(of: tokens.prefix { $0 != TreeInterpolation.wildcard })
        let parent = Tree.KeyRange(Tree.Key(Array(prefix.dropLast())))
        if wildParts.isEmpty { return [Tree.KeyRange(Tree.Key(prefix))] }
        return (fillsRanges ? [parent] : []) + [Tree.KeyRange(prefix: prefix)]
    }

    /// Whether all keys in `ranges` match.
    package var fillsRanges: Bool { wildParts.allSatisfy { $0 == Self.anyParts } }

    /// The parts from the first wildcard on.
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
