/// A key of a tree whose parts each follow a `/`, such as `"/users/\(name)/mail"`.
///
/// Interpolated text never adds a part. A call throws if its path has an empty part or a wildcard.
public struct TreePath: ExpressibleByStringInterpolation, Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The bytes that are stored.
    public let key: Tree.Key
    let isWellFormed: Bool

    /// The parent of all paths. It has no value. The literal `"/"` is the same.
    public static let root = TreePath(key: Tree.Key([]))

    /// Any key, also one that is not written like a path.
    public init(key: Tree.Key) { (self.key, isWellFormed) = (key, true) }

    /// A whole path, with its slashes and escapes. Don't build that text from a user's input: interpolate instead.
    public init(encoded text: String) {
        self = text == "/" ? .root : TreePath(stringInterpolation: TreeInterpolation(text))
    }

    public init(stringLiteral text: String) { self.init(encoded: text) }

    public init(stringInterpolation text: TreeInterpolation) {
        key = Tree.Key(TreeInterpolation.bytes(of: text.tokens))
        isWellFormed =
            text.isWellFormed && !text.tokens.contains(TreeInterpolation.wildcard)
            && key.bytes.count <= Tree.Limits.pathBytes
    }

    /// The text of each part, as it was interpolated.
    public var parts: [String] {
        key.bytes.split(separator: TreeInterpolation.slash).map { part in
            var (rest, bytes) = (part, [UInt8]())
            while let first = rest.first {
                let escaped = TreeInterpolation.escapedByte(at: rest)
                bytes.append(escaped ?? first)
                rest = rest.dropFirst(escaped == nil ? 1 : 3)
            }
            return String(decoding: bytes, as: UTF8.self)
        }
    }

    /// The path with its escapes.
    public var description: String { key.bytes.isEmpty ? "/" : String(decoding: key.bytes, as: UTF8.self) }

    public static func < (left: TreePath, right: TreePath) -> Bool { left.key < right.key }
    public static func == (left: TreePath, right: TreePath) -> Bool { left.key == right.key }
    public func hash(into hasher: inout Hasher) { hasher.combine(key) }

    /// The keys below it.
    package var descendants: Tree.KeyRange { Tree.KeyRange(prefix: key.bytes + [TreeInterpolation.slash]) }

    package func check() throws(Tree.Refusal) {
        if isWellFormed {
            return try Tree.Limits.check(key.bytes.count, "bytes in a key", atMost: Tree.Limits.keyBytes, "keyBytes")
        }
        try Tree.Limits.check(key.bytes.count, "bytes in a path", atMost: Tree.Limits.pathBytes, "pathBytes")
        let text = String(decoding: key.bytes, as: UTF8.self)
        throw Tree.Refusal(.invalid, "'\(text)' is not a path: it must begin with /, and have no empty part and no *")
    }
}

extension Tree.Key {
    /// The first key above all that equal this one through its first `/` from an offset on; `nil` without such a `/`.
    func endOfSubtree(at offset: Int) -> Tree.Key? {
        bytes.dropFirst(offset).firstIndex(of: TreeInterpolation.slash).map {
            Tree.Key(bytes[..<$0] + [TreeInterpolation.slash + 1])
        }
    }
}
