extension KeyTree {
    /// A leaf or an inner node of the B+ tree.
    ///
    /// A leaf stores the location of a value for each key of its row. The row of an inner node contains one separator
    /// between each pair of children: all keys of child `i` are less than separator `i`, and all keys of child `i + 1`
    /// are greater or equal. A separator shares memory with the key that it was created from, even after that key is
    /// removed.
    ///
    /// `@unchecked Sendable` is safe because a node is modified only while exactly one tree refers to it, which
    /// `isKnownUniquelyReferenced` checks before each change. A shared node is immutable.
    final class Node: @unchecked Sendable {
        private(set) var row: KeyRow
        private(set) var places: [ValuePlace]
        private(set) var children: [Node]

        /// Creates a leaf.
        init(row: KeyRow = KeyRow(), places: [ValuePlace] = []) {
            self.row = row
            self.places = places
            children = []
        }

        /// Creates an inner node.
        init(row: KeyRow, children: [Node]) {
            self.row = row
            self.children = children
            places = []
        }

        private init(copyOf node: Node) {
            row = node.row
            places = node.places
            children = node.children
        }

        var isLeaf: Bool { children.isEmpty }
        /// The number of keys of a leaf, or of children of an inner node. `capacity` and `minimum` apply to this
        /// number.
        var size: Int { isLeaf ? row.count : children.count }

        /// Replaces `node` with a copy if the node is shared.
        private static func makeUnique(_ node: inout Node) {
            if !isKnownUniquelyReferenced(&node) { node = Node(copyOf: node) }
        }

        /// The position of the child whose range contains `key`.
        func childPosition(for key: UnsafeRawBufferPointer) -> Int {
            let (position, found) = row.position(of: key)
            return found ? position + 1 : position
        }

        /// Calls `body` for each pair at or after `start`, in key order, until `body` returns `false`.
        ///
        /// - Returns: `false` if `body` stopped the iteration.
        func visit(from start: UnsafeRawBufferPointer, _ body: (KeyPair) -> Bool) -> Bool {
            guard isLeaf else {
                return children[childPosition(for: start)...].allSatisfy { $0.visit(from: start, body) }
            }
            return (row.position(of: start).position..<row.count).allSatisfy { body(pair(at: $0)) }
        }

        /// Returns the key and value location at `position` of this leaf.
        func pair(at position: Int) -> KeyPair { KeyPair(key: row[position], place: places[position]) }

        // MARK: Putting

        /// The result of splitting a node: the new right sibling, and the separator key to insert into the parent.
        struct Split {
            var separator: KeyBytes
            var right: Node
        }

        /// Stores the location of a key's value in the subtree rooted at `node`.
        ///
        /// - Returns: The previous location if the key existed, and the new right sibling if the node was split.
        static func put(
            _ place: ValuePlace, for key: UnsafeRawBufferPointer, in node: inout Node
        ) -> (replaced: ValuePlace?, split: Split?) {
            makeUnique(&node)
            guard node.isLeaf else {
                let position = node.childPosition(for: key)
                let outcome = put(place, for: key, in: &node.children[position])
                guard let split = outcome.split else { return outcome }
                node.adopt(split, at: position)
                return (nil, node.size > KeyTree.capacity ? node.splitOff(at: node.size / 2) : nil)
            }
            if let position = node.row.exactPosition(of: key) {
                let replaced = node.places[position]
                node.places[position] = place
                return (replaced, nil)
            }
            let position = node.row.position(of: key).position
            node.row.insert(KeyBytes(key), at: position)
            node.places.insert(place, at: position)
            guard node.size > KeyTree.capacity else { return (nil, nil) }
            // If the new key is the last key, split off only that key. Inserting in ascending order then produces full
            // leaves instead of half-empty leaves.
            return (nil, node.splitOff(at: position == node.size - 1 ? position : node.size / 2))
        }

        /// Inserts the new right sibling and its separator key after the child at `position` has been split.
        private func adopt(_ split: Split, at position: Int) {
            row.insert(split.separator, at: position)
            children.insert(split.right, at: position + 1)
        }

        /// Splits this node by moving the keys or children from `position` on into a new right sibling.
        private func splitOff(at position: Int) -> Split {
            let split: Split
            if isLeaf {
                split = Split(
                    separator: row[position],
                    right: Node(row: KeyRow(row.suffix(from: position)), places: Array(places[position...])))
                row.removeSubrange(from: position)
                places.removeSubrange(position...)
            } else {
                split = Split(
                    separator: row[position - 1],
                    right: Node(row: KeyRow(row.suffix(from: position)), children: Array(children[position...])))
                row.removeSubrange(from: position - 1)
                children.removeSubrange(position...)
            }
            return split
        }

        // MARK: Removing

        /// Removes a key, which must be in the tree below `node`.
        static func remove(_ key: UnsafeRawBufferPointer, in node: inout Node) {
            makeUnique(&node)
            guard node.isLeaf else {
                let position = node.childPosition(for: key)
                remove(key, in: &node.children[position])
                if node.children[position].size < KeyTree.minimum { node.refill(at: position) }
                return
            }
            guard let position = node.row.exactPosition(of: key) else {
                preconditionFailure("a key that was found is not in its leaf")
            }
            node.row.remove(at: position)
            node.places.remove(at: position)
        }

        /// Rebalances the undersized child at `position` by merging it with a sibling. Splits the result evenly if it
        /// exceeds the capacity.
        private func refill(at position: Int) {
            guard children.count > 1 else { return }
            let left = max(position - 1, 0)
            Self.makeUnique(&children[left])
            children[left].append(children[left + 1], separator: row[left])
            row.remove(at: left)
            children.remove(at: left + 1)
            guard children[left].size > KeyTree.capacity else { return }
            adopt(children[left].splitOff(at: children[left].size / 2), at: left)
        }

        /// Appends the contents of the right neighbour.
        private func append(_ right: Node, separator: KeyBytes) {
            if !isLeaf { row.append(contentsOf: KeyRow([separator])) }
            row.append(contentsOf: right.row)
            places.append(contentsOf: right.places)
            children.append(contentsOf: right.children)
        }
    }
}

extension KeyTree.Node {
    /// Traps if the tree below this node violates an invariant. For tests.
    ///
    /// - Returns: the number of keys and of levels.
    func checkInvariants(isRoot: Bool = true) -> (count: Int, depth: Int) {
        precondition(isRoot || (1...KeyTree.capacity).contains(size), "a node of \(size)")
        let keys = row.suffix(from: 0).map(\.key)
        precondition(zip(keys, keys.dropFirst()).allSatisfy { $0 < $1 }, "keys out of order")
        precondition(places.count == (isLeaf ? row.count : 0), "\(places.count) places")
        guard !isLeaf else { return (row.count, 1) }
        precondition(children.count == row.count + 1, "\(row.count) separators of \(children.count) children")
        let below = children.map { $0.checkInvariants(isRoot: false) }
        precondition(below.allSatisfy { $0.depth == below[0].depth }, "leaves at different depths")
        for (position, separator) in keys.enumerated() {
            precondition(
                children[position].row.suffix(from: 0).allSatisfy { $0.key < separator }, "a key right of its place")
            precondition(
                children[position + 1].row.suffix(from: 0).allSatisfy { $0.key >= separator }, "a key left of its place"
            )
        }
        return (below.reduce(0) { $0 + $1.count }, below[0].depth + 1)
    }
}
