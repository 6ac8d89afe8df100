extension KeyValue {
    /// A key that consists of arbitrary bytes.
    ///
    /// Keys are sorted byte by byte, so a prefix of a key sorts before the key. ``KeyValue`` rejects commands whose key
    /// is empty or longer than 4 KiB. A tree uses the same type, with the limit ``Tree/Limits/keyBytes``.
    public struct Key: Hashable, Comparable, Sendable {
        /// The bytes of the key.
        public var bytes: [UInt8]

        /// Creates a key from bytes.
        public init(_ bytes: [UInt8]) { self.bytes = bytes }

        /// Creates a key from the UTF-8 encoding of a string.
        public init(_ text: String) { bytes = Array(text.utf8) }

        /// Compares two keys lexicographically, treating their bytes as unsigned numbers.
        public static func < (left: Key, right: Key) -> Bool {
            left.bytes.withUnsafeBytes { left in
                right.bytes.withUnsafeBytes { right in ByteOrder.compare(left, right) < 0 }
            }
        }
    }
}
