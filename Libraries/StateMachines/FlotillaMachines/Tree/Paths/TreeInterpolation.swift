/// The string interpolation that builds a ``TreePath`` or a ``TreePattern``.
///
/// The characters `/`, `*` and `%` in interpolated text are percent-encoded, so user input cannot add path components
/// or wildcards. The compiler uses this type for interpolated literals; you do not need to create an instance.
public struct TreeInterpolation: StringInterpolationProtocol {
    /// One element of a path or pattern: a byte value from 0 to 255, or `wildcard`.
    typealias Token = UInt16

    static var wildcard: Token { 256 }
    static var slash: UInt8 { UInt8(ascii: "/") }
    static let escapes: [(byte: UInt8, code: [UInt8])] = [
        (slash, Array("%2F".utf8)), (UInt8(ascii: "*"), Array("%2A".utf8)), (UInt8(ascii: "%"), Array("%25".utf8)),
    ]

    private(set) var tokens: [Token] = []
    private var hasBadPath = false

    /// Creates an empty interpolation with capacity for a literal of the given size.
    public init(literalCapacity: Int, interpolationCount: Int) {
        tokens.reserveCapacity(literalCapacity + 16 * interpolationCount)
    }

    init(_ text: String) { appendLiteral(text) }

    /// Appends literal text, in which `/` separates components and `*` is a wildcard.
    public mutating func appendLiteral(_ literal: String) {
        // Two wildcards around an empty interpolated string must not combine into `**`.
        if tokens.last == Self.wildcard, literal.utf8.first == UInt8(ascii: "*") { tokens.removeLast() }
        for byte in literal.utf8 { tokens.append(byte == UInt8(ascii: "*") ? Self.wildcard : Token(byte)) }
    }

    /// Appends a value's description to the current path component, percent-encoding `/`, `*` and `%`.
    public mutating func appendInterpolation(_ text: some CustomStringConvertible) {
        for byte in text.description.utf8 {
            if byte <= Self.slash, let escape = Self.escapes.first(where: { $0.byte == byte }) {
                tokens += escape.code.map { Token($0) }
            } else {
                tokens.append(Token(byte))
            }
        }
    }

    /// Appends all components of a path, preserving its separators and escapes.
    public mutating func appendInterpolation(_ path: TreePath) {
        if !path.isWellFormed { hasBadPath = true }
        if tokens.last == Token(Self.slash), path.key.bytes.first == Self.slash { tokens.removeLast() }
        tokens += path.key.bytes.map { Token($0) }
    }

    /// Whether the text begins with `/`, has no empty component, and includes no malformed interpolated path.
    var isWellFormed: Bool {
        let slash = Token(Self.slash)
        return !hasBadPath && tokens.first == slash && tokens.last != slash
            && !zip(tokens, tokens.dropFirst()).contains { $0 == slash && $1 == slash }
    }

    static func bytes(of tokens: some Sequence<Token>) -> [UInt8] {
        tokens.map { UInt8(exactly: $0) ?? UInt8(ascii: "*") }
    }

    /// Decodes the escape sequence at the start of `bytes`. Returns `nil` if `bytes` does not start with one of
    /// `escapes`.
    static func escapedByte(at bytes: ArraySlice<UInt8>) -> UInt8? {
        bytes.first == UInt8(ascii: "%") ? escapes.first { bytes.starts(with: $0.code) }?.byte : nil
    }
}
