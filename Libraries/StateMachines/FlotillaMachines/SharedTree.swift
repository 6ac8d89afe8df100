import FlotillaMemory
import FlotillaWire

/// An element of a `SharedTree`.
protocol SharedTreeElement: Sendable {
    associatedtype Key: Comparable & Sendable
    var key: Key { get }
    /// Compares the element's key with `key`. The result follows the convention of `memcmp`.
    func compare(to key: Key) -> Int
    var summary: SharedTreeSummary { get }
    /// The memory to prefetch before the element is visited.
    var memory: MemoryRange { get }
}

extension SharedTreeElement {
    func compare(to other: Key) -> Int { key < other ? -1 : key == other ? 0 : 1 }
    var summary: SharedTreeSummary { SharedTreeSummary(count: 1) }
    var memory: MemoryRange { MemoryRange() }
}

/// Aggregate values for one element or for all elements of a subtree.
struct SharedTreeSummary {
    var count = 0
    /// An upper bound on the revisions of the elements. Removing an element does not necessarily lower the bound.
    var revision: Int64 = 0

    mutating func add(_ other: Self) {
        count += other.count
        revision = max(revision, other.revision)
    }
}

/// A sorted set with constant-time copies: a copy-on-write B+ tree whose nodes summarize their elements.
///
/// The tree's shape depends on the order of the changes, so the result of a command must never depend on the shape.
struct SharedTree<Element: SharedTreeElement>: Sendable {
    typealias Key = Element.Key

    private var root = Node()

    /// The sum of `summary.count` over all elements, which omits any element whose `summary.count` is 0.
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

    /// Returns the first element whose key is greater than or equal to `key`.
    func first(from key: Key) -> Element? {
        var found: Element?
        visit(from: key) { element in
            found = element
            return false
        }
        return found
    }

    /// Returns the sum of `summary.count` over the elements whose keys are less than `key`.
    func count(below key: Key) -> Int {
        var (node, sum) = (root, 0)
        while !node.isLeaf {
            let position = node.childPosition(for: key)
            for child in node.children[..<position] { sum += child.summary.count }
            node = node.children[position]
        }
        return node.elements[..<node.position(of: key).position].reduce(sum) { $0 + $1.summary.count }
    }

    /// Calls `body` for each element in `start..<end`, in order, until `body` returns `false`. A `nil` bound is
    /// unlimited.
    ///
    /// - Parameter isWanted: Returns `false` for the summary of an element or subtree that should be skipped.
    func visit(
        from start: Key?, to end: Key? = nil, where isWanted: (SharedTreeSummary) -> Bool = { _ in true },
        _ body: (Element) -> Bool
    ) {
        _ = root.visit(from: start, to: end, isWanted, body)
    }

    /// Stores the element that `make` returns. `make` receives the key's current element, if there is one.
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

extension SharedTree: CustomReflectable {
    /// Shows only the elements, so that a comparison by reflection ignores the tree's shape.
    var customMirror: Mirror {
        var elements: [Element] = []
        visit(from: nil) { element in
            elements.append(element)
            return true
        }
        return Mirror(self, unlabeledChildren: elements, displayStyle: .collection)
    }
}
