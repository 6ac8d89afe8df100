/// Builds a `TreePath` or a `TreePattern`. Interpolated text stays text: its `/`, `*` and `%` are percent-encoded.
public struct TreeInterpolation: StringInterpolationProtocol {
    /// A byte, or `wildcard`.
    typealias Token = UInt16

    static var wildcard: Token { 256 }
    static var slash: UInt8 { UInt8(ascii: "/") }
    static let escapes: [(byte: UInt8, code: [UInt8])] = [
        (slash, Array("%2F".utf8)), (UInt8(ascii: "*"), Array("%2A".utf8)), (UInt8(ascii: "%"), Array("%25".utf8)),
    ]

    private(set) var tokens: [Token] = []
    private var hasBadPath = false

    public init(literalCapacity: Int, interpolationCount: Int) {
        tokens.reserveCapacity(literalCapacity + 16 * interpolationCount)
    }

    init(_ text: String) { appendLiteral(text) }

    public mutating func appendLiteral(_ literal: String) {
        // Two wildcards around an empty text must not become `**`.
        if tokens.last == Self.wildcard, literal.utf8.first == UInt8(ascii: "*") { tokens.removeLast() }
        for byte in literal.utf8 { tokens.append(byte == UInt8(ascii: "*") ? Self.wildcard : Token(byte)) }
    }

    /// Adds text to the current part.
    public mutating func appendInterpolation(_ text: some CustomStringConvertible) {
        for byte in text.description.utf8 {
            if byte <= Self.slash, let escape = Self.escapes.first(where: { $0.byte == byte }) {
                tokens += escape.code.map { Token($0) }
            } else {
                tokens.append(Token(byte))
            }
        }
    }

    /// Adds all parts of a path.
    public mutating func appendInterpolation(_ path: TreePath) {
        if !path.isWellFormed { hasBadPath = true }
        if tokens.last == Token(Self.slash), path.key.bytes.first == Self.slash { tokens.removeLast() }
        tokens += path.key.bytes.map { Token($0) }
    }

    /// Whether it begins with `/` and has no empty part.
    var isWellFormed: Bool {
        let slash = Token(Self.slash)
        return !hasBadPath && tokens.first == slash && tokens.last != slash
            && !zip(tokens, tokens.dropFirst()).contains { $0 == slash && $1 == slash }
    }

    static func bytes(of tokens: some Sequence<Token>) -> [UInt8] {
        tokens.map { UInt8(exactly: $0) ?? UInt8(ascii: "*") }
    }

    /// The byte whose escape is at the start of some bytes.
    static func escapedByte(at bytes: ArraySlice<UInt8>) -> UInt8? {
        bytes.first == UInt8(ascii: "%") ? escapes.first { bytes.starts(with: $0.code) }?.byte : nil
    }
}
