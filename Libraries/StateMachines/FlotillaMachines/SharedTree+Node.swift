import FlotillaMemory
import FlotillaWire

extension SharedTree {
    /// A leaf with elements, or an inner node with children.
    ///
    /// `@unchecked Sendable` is safe because a node is modified only while a single tree refers to it.
    final class Node: @unchecked Sendable {
        static var capacity: Int { 48 }

        private(set) var elements: [Element]
        private(set) var children: [Node]
        /// The keys between the children. Separator `i` is greater than all keys of child `i`, and less than or equal
        /// to all keys of child `i + 1`.
        private var separators: [Key]
        private(set) var summary = SharedTreeSummary()

        init(elements: [Element] = [], children: [Node] = [], separators: [Key] = []) {
            self.elements = elements
            self.children = children
            self.separators = separators
            for element in elements { summary.add(element.summary) }
            for child in children { summary.add(child.summary) }
        }

        var isLeaf: Bool { children.isEmpty }
        var size: Int { elements.count + children.count }

        /// Returns the position of the leaf's first element at or after `key`, and whether that element has the key.
        func position(of key: Key) -> (position: Int, isFound: Bool) {
            var (low, high) = (0, elements.count)
            while low < high {
                let middle = (low + high) / 2
                let order = elements[middle].compare(to: key)
                if order == 0 { return (middle, true) }
                if order < 0 { low = middle + 1 } else { high = middle }
            }
            return (low, false)
        }

        func childPosition(for key: Key) -> Int { separators.firstPosition { key < $0 } }

        /// Calls `body` for the elements of this subtree that are in `start..<end` and satisfy `isWanted`. Returns
        /// `false` if `body` stopped the iteration.
        func visit(
            from start: Key?, to end: Key?, _ isWanted: (SharedTreeSummary) -> Bool, _ body: (Element) -> Bool
        ) -> Bool {
            guard isWanted(summary) else { return true }
            if isLeaf {
                let low = start.map { position(of: $0).position } ?? 0
                let high = end.map { position(of: $0).position } ?? elements.count
                // Skip prefetching in the leaf that contains `start`, because many visits need only one element.
                if start == nil { prefetch(elements[..<high], isWanted) }
                return elements[low..<max(low, high)].allSatisfy { !isWanted($0.summary) || body($0) }
            }
            let low = start.map(childPosition) ?? 0
            let high = end.map(childPosition) ?? children.count - 1
            return (low..<max(low, high + 1)).allSatisfy { position in
                children[position].visit(
                    from: position == low ? start : nil, to: position == high ? end : nil, isWanted, body)
            }
        }

        /// Prefetches the memory of the elements that satisfy `isWanted`.
        ///
        /// The prefetch is issued here instead of in a method of the element, because the compiler would retain the
        /// element for such a method call. The retain would wait for the same memory that is being prefetched.
        private func prefetch(_ elements: ArraySlice<Element>, _ isWanted: (SharedTreeSummary) -> Bool) {
            for position in elements.indices where isWanted(elements[position].summary) {
                elements[position].memory.prefetch()
            }
        }

        // MARK: Changes

        private static func makeUnique(_ node: inout Node) {
            guard !isKnownUniquelyReferenced(&node) else { return }
            node = Node(elements: node.elements, children: node.children, separators: node.separators)
        }

        /// Inserts or replaces an element in the subtree. The caller must split `node` if it has become too large.
        ///
        /// - Returns: The change to add to the summaries of the node's ancestors.
        static func update(_ key: Key, in node: inout Node, _ make: (Element?) -> Element) -> SharedTreeSummary {
            makeUnique(&node)
            let change = node.isLeaf ? node.updateElement(key, make) : node.updateChild(key, make)
            node.summary.add(change)
            return change
        }

        private func updateElement(_ key: Key, _ make: (Element?) -> Element) -> SharedTreeSummary {
            let (position, isFound) = position(of: key)
            let element = make(isFound ? elements[position] : nil)
            var change = element.summary
            if isFound {
                change.count -= elements[position].summary.count
                elements[position] = element
            } else {
                // Reserve the final capacity, because the array's usual doubling would allocate more than a leaf needs.
                if elements.count >= 8 { elements.reserveCapacity(Self.capacity + 1) }
                elements.insert(element, at: position)
            }
            return change
        }

        private func updateChild(_ key: Key, _ make: (Element?) -> Element) -> SharedTreeSummary {
            let position = childPosition(for: key)
            let change = Self.update(key, in: &children[position], make)
            if children[position].size > Self.capacity {
                // Split the last child unevenly. Otherwise, inserting in ascending order would leave every node half
                // empty.
                let isLast = position == children.count - 1
                splitChild(at: position, keeping: isLast ? Self.capacity * 3 / 4 : Self.capacity / 2)
            }
            return change
        }

        func splitChild(at position: Int, keeping count: Int) {
            let child = children[position]
            let right: Node
            if child.isLeaf {
                children[position] = Node(elements: Array(child.elements[..<count]))
                right = Node(elements: Array(child.elements[count...]))
            } else {
                children[position] = Node(
                    children: Array(child.children[..<count]), separators: Array(child.separators[..<(count - 1)]))
                right = Node(children: Array(child.children[count...]), separators: Array(child.separators[count...]))
            }
            children.insert(right, at: position + 1)
            separators.insert(child.isLeaf ? child.elements[count].key : child.separators[count - 1], at: position)
        }

        /// Removes an element from the subtree and returns its `summary.count`, or 0 if the key does not exist.
        static func remove(_ key: Key, in node: inout Node) -> Int {
            makeUnique(&node)
            let removed: Int
            if node.isLeaf {
                let (position, isFound) = node.position(of: key)
                removed = isFound ? node.elements.remove(at: position).summary.count : 0
            } else {
                let position = node.childPosition(for: key)
                removed = remove(key, in: &node.children[position])
                if node.children[position].size < capacity / 6 { node.mergeChildren(at: max(0, position - 1)) }
            }
            node.summary.count -= removed
            return removed
        }

        /// Merges the child at `position` with its right sibling, and splits the result evenly if it exceeds the
        /// capacity.
        private func mergeChildren(at position: Int) {
            let (left, right) = (children[position], children.remove(at: position + 1))
            let separator = separators.remove(at: position)
            let merged = Node(
                elements: left.elements + right.elements, children: left.children + right.children,
                separators: left.isLeaf ? [] : left.separators + [separator] + right.separators)
            children[position] = merged
            if merged.size > Self.capacity { splitChild(at: position, keeping: merged.size / 2) }
        }
    }
}

extension RandomAccessCollection where Index == Int {
    /// Returns the first index whose element satisfies `holds`, or `endIndex`. Uses binary search, so all later
    /// elements must also satisfy `holds`.
    @inline(__always)
    func firstPosition(where holds: (Element) -> Bool) -> Int {
        var (low, high) = (startIndex, endIndex)
        while low < high {
            let middle = (low + high) / 2
            if holds(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
