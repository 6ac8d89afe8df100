import FlotillaWire

/// A sorted dictionary with constant-time copies: a copy-on-write B+ tree (Bayer and McCreight 1972; Comer 1979).
///
/// Copying the struct retains only the root. The next write copies the nodes on one path from the root to a leaf. A
/// snapshot can therefore capture the state at any time while commands continue to be applied.
struct KeyTree: Sendable {
    /// The maximum number of pairs in a leaf, and of children of an inner node.
    static let capacity = 64
    /// The size below which a removal merges a node with a sibling or rebalances both. Does not apply to the root.
    static let minimum = capacity / 4

    private(set) var root = Node()
    /// The number of keys.
    private(set) var count = 0
    /// The total size of all keys and values in bytes. The values themselves are stored in the Raft log.
    private(set) var byteCount = 0
    /// The total size of all keys in bytes.
    private(set) var keyByteCount = 0

    /// Returns the key with the location of its value, or `nil` if the tree does not contain the key.
    func pair(for key: KeyValue.Key) -> KeyPair? {
        key.bytes.withUnsafeBytes { bytes in
            let node = leaf(for: bytes)
            return node.row.exactPosition(of: bytes).map { node.pair(at: $0) }
        }
    }

    /// Returns the location of a key's value, or `nil` if the tree does not contain the key.
    func place(of key: UnsafeRawBufferPointer) -> ValuePlace? {
        let node = leaf(for: key)
        return node.row.exactPosition(of: key).map { node.places[$0] }
    }

    private func leaf(for key: UnsafeRawBufferPointer) -> Node {
        var node = root
        while !node.isLeaf { node = node.children[node.childPosition(for: key)] }
        return node
    }

    /// The highest key; `nil` in an empty tree.
    var lastKey: KeyBytes? {
        var node = root
        while !node.isLeaf { node = node.children[node.children.count - 1] }
        return node.row.count > 0 ? node.row[node.row.count - 1] : nil
    }

    /// Stores the location of a key's value. Copies the key if it is new.
    mutating func put(_ place: ValuePlace, for key: UnsafeRawBufferPointer) {
        let outcome = Node.put(place, for: key, in: &root)
        byteCount += Int(place.length)
        if let replaced = outcome.replaced {
            byteCount -= Int(replaced.length)
        } else {
            byteCount += key.count
            keyByteCount += key.count
            count += 1
        }
        if let split = outcome.split {
            root = Node(row: KeyRow([split.separator]), children: [root, split.right])
        }
    }

    /// Removes a key and returns whether the key existed.
    mutating func remove(_ key: KeyValue.Key) -> Bool {
        // Look up the key first, so that removing a missing key does not copy shared nodes.
        guard let removed = pair(for: key) else { return false }
        key.bytes.withUnsafeBytes { Node.remove($0, in: &root) }
        if !root.isLeaf, root.children.count == 1 { root = root.children[0] }
        count -= 1
        byteCount -= removed.byteCount
        keyByteCount -= removed.key.count
        return true
    }

    /// Calls `body` for each pair at or after `start`, in key order, until `body` returns `false`.
    func visit(from start: KeyValue.Key, _ body: (KeyPair) -> Bool) {
        start.bytes.withUnsafeBytes { _ = root.visit(from: $0, body) }
    }
}
