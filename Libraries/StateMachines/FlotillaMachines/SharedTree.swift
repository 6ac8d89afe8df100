import FlotillaWire

/// What a `SharedTree` holds.
protocol SharedTreeElement: Sendable {
    associatedtype Key: Comparable & Sendable
    var key: Key { get }
    /// Negative, zero or positive as the element comes before, at or after a key.
    func compare(to key: Key) -> Int
    var summary: SharedTreeSummary { get }
    /// What the processor should fetch before the element is visited.
    var memory: MemoryRange { get }
}

extension SharedTreeElement {
    func compare(to other: Key) -> Int { key < other ? -1 : key == other ? 0 : 1 }
    var summary: SharedTreeSummary { SharedTreeSummary(count: 1) }
    var memory: MemoryRange { MemoryRange() }
}

/// What a node knows about all elements below it.
struct SharedTreeSummary {
    var count = 0
    /// No element has a higher revision. It need not fall when an element is removed.
    var revision: Int64 = 0

    mutating func add(_ other: Self) {
        count += other.count
        revision = max(revision, other.revision)
    }
}

/// A sorted set with constant-time copies: a copy-on-write B+ tree whose nodes summarize their elements.
///
/// Its shape depends on the order of the changes, so the result of a command must never depend on it.
struct SharedTree<Element: SharedTreeElement>: Sendable {
    typealias Key = Element.Key

    private var root = Node()

    /// The sum of the elements' counts.
    var count: Int { root.summary.count }

    var first: Element? {
        var node = root
        while !node.isLeaf { node = node.children[0] }
        return node.elements.first
    }

    subscript(key: Key) -> Element? {
        var node = root
        while !node.isLeaf { node = node.children[node.childPosition(for: key)] }
        let (position, isFound) = node.position(of: key)
        return isFound ? node.elements[position] : nil
    }

    /// The first element that is not below a key.
    func first(from key: Key) -> Element? {
        var found: Element?
        visit(from: key) { element in
            found = element
            return false
        }
        return found
    }

    /// The sum of the counts of the elements below a key.
    func count(below key: Key) -> Int {
        var (node, sum) = (root, 0)
        while !node.isLeaf {
            let position = node.childPosition(for: key)
            for child in node.children[..<position] { sum += child.summary.count }
            node = node.children[position]
        }
        return node.elements[..<node.position(of: key).position].reduce(sum) { $0 + $1.summary.count }
    }

    /// Calls `body` for the elements from `start` on and below `end`, in order, until it returns `false`.
    ///
    /// - Parameter isWanted: elements and subtrees with other summaries are skipped.
    func visit(
        from start: Key?, to end: Key? = nil, where isWanted: (SharedTreeSummary) -> Bool = { _ in true },
        _ body: (Element) -> Bool
    ) {
        _ = root.visit(from: start, to: end, isWanted, body)
    }

    /// Stores the element that `make` returns. It gets the present element of the key.
    mutating func update(_ key: Key, _ make: (Element?) -> Element) {
        _ = Node.update(key, in: &root, make)
        guard root.size > Node.capacity else { return }
        root = Node(children: [root])
        root.splitChild(at: 0, keeping: Node.capacity / 2)
    }

    mutating func put(_ element: Element) { update(element.key) { _ in element } }

    mutating func remove(_ key: Key) {
        _ = Node.remove(key, in: &root)
        if root.children.count == 1 { root = root.children[0] }
    }
}
