/// A hierarchical key in a tree, such as `"/users/\(name)/mail"`.
///
/// Each component of a path is preceded by `/`. Interpolated text is escaped, so the text never adds a component.
/// Interpolating another `TreePath` adds all components of that path.
///
/// Creating a path never fails. Instead, a call that uses the path throws if the path does not begin with `/`, has an
/// empty component, contains a wildcard, or is longer than ``Tree/Limits/pathBytes``.
public struct TreePath: ExpressibleByStringInterpolation, Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The key under which the tree stores the path, including separators and escapes.
    public let key: Tree.Key
    let isWellFormed: Bool

    /// The ancestor of all paths, also written as `"/"`. The root cannot have a value.
    public static let root = TreePath(key: Tree.Key([]))

    /// Creates a path from an arbitrary key, which does not need to follow the path syntax.
    public init(key: Tree.Key) { (self.key, isWellFormed) = (key, true) }

    /// Creates a path from a string that already contains its separators and escapes.
    ///
    /// This initializer escapes nothing. To include user input in a path, use an interpolated path literal instead.
    public init(encoded text: String) {
        self = text == "/" ? .root : TreePath(stringInterpolation: TreeInterpolation(text))
    }

    /// Creates a path from a string literal, such as `"/config/mail"`.
    public init(stringLiteral text: String) { self.init(encoded: text) }

    /// Creates a path from an interpolated literal, escaping the interpolated text.
    public init(stringInterpolation text: TreeInterpolation) {
        key = Tree.Key(TreeInterpolation.bytes(of: text.tokens))
        isWellFormed =
            text.isWellFormed && !text.tokens.contains(TreeInterpolation.wildcard)
            && key.bytes.count <= Tree.Limits.pathBytes
    }

    /// The components of the path, with the escapes for `/`, `*` and `%` decoded.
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

    /// The key range that contains all descendants of the path, excluding the path itself.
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
    /// Returns the first key after the subtree whose prefix ends with this key's first `/` at or after `offset`.
    /// Returns `nil` if there is no such `/`.
    func endOfSubtree(at offset: Int) -> Tree.Key? {
        bytes.dropFirst(offset).firstIndex(of: TreeInterpolation.slash).map {
            Tree.Key(bytes[..<$0] + [TreeInterpolation.slash + 1])
        }
    }
}
