/// A prefix tree of all lists that reads have returned. Each node is a list, and its children are the lists with one
/// more element.
///
/// In a linearizable history, every read is a prefix of the longest read, so the tree is a single chain. Each node of
/// this chain is numbered with the length of its list.
struct ListTree {
    /// The elements that one read returned, and the time at which the read returned.
    struct Read {
        var elements: [UInt64]
        var returned: UInt64
    }

    /// Facts about an element that at least one read has returned.
    struct Seen {
        /// A dense number that identifies the element within the tree.
        var number: Int
        /// The earliest time at which a read that contains the element returned.
        var returned: UInt64
        /// The element's position in the list, or `nil` if reads disagree.
        var place: Int?
    }

    private struct Edge: Hashable {
        var parent: Int
        var element: Int
    }

    private var longest: [UInt64] = []
    private var seen: [UInt64: Seen] = [:]
    private var children: [Edge: Int] = [:]
    private var isParent: [Bool] = [false]
    /// For each element number, the node at which the element first appears in the longest list that was read, or `nil`
    /// if it does not appear there.
    private var chain: [Int?] = []

    /// Creates a tree that contains only the empty list.
    init() {}

    /// Creates the prefix tree of the given reads.
    init(_ reads: [Read]) {
        longest = reads.max { $0.elements.count < $1.elements.count }?.elements ?? []
        noteChain(reads)
        for read in reads where !isBeginning(read.elements) { noteBranch(read) }
    }

    /// Returns the node of a list that was read.
    func node(of elements: [UInt64]) -> Int {
        if isBeginning(elements) { return elements.count }
        return elements.reduce(0) { node, element in
            // The fallback of 0 is never used, because the tree contains every prefix of every read.
            seen[element].flatMap { child(of: node, $0.number) } ?? 0
        }
    }

    /// Returns the node reached by appending `element` to the list at `node`, or `nil` if no read starts with the
    /// resulting list.
    func child(of node: Int, _ element: Int) -> Int? {
        if chain[element] == node + 1 { return node + 1 }
        return children.isEmpty ? nil : children[Edge(parent: node, element: element)]
    }

    /// Returns whether any read returned a longer list that starts with the list at `node`.
    func hasChildren(_ node: Int) -> Bool { isParent[node] }

    /// Returns where and when an element was first read, or `nil` if no read returned it.
    func seen(_ element: UInt64) -> Seen? { seen[element] }

    private func isBeginning(_ elements: [UInt64]) -> Bool { longest.starts(with: elements) }

    private mutating func noteChain(_ reads: [Read]) {
        var returned = Array(repeating: UInt64.max, count: longest.count + 1)
        for read in reads where isBeginning(read.elements) {
            returned[read.elements.count] = min(returned[read.elements.count], read.returned)
        }
        for place in longest.indices.reversed() { returned[place] = min(returned[place], returned[place + 1]) }
        isParent = Array(repeating: true, count: longest.count) + [false]
        for (place, element) in longest.enumerated() {
            let number = note(element, at: place, returned: returned[place + 1])
            if chain[number] == nil { chain[number] = place + 1 } else { addChild(number, to: place, as: place + 1) }
        }
    }

    private mutating func noteBranch(_ read: Read) {
        var node = 0
        for (place, element) in read.elements.enumerated() {
            let number = note(element, at: place, returned: read.returned)
            if let child = child(of: node, number) {
                node = child
            } else {
                isParent[node] = true
                isParent.append(false)
                addChild(number, to: node, as: isParent.count - 1)
                node = isParent.count - 1
            }
        }
    }

    private mutating func addChild(_ element: Int, to parent: Int, as child: Int) {
        children[Edge(parent: parent, element: element)] = child
    }

    private mutating func note(_ element: UInt64, at place: Int, returned: UInt64) -> Int {
        guard var known = seen[element] else {
            seen[element] = Seen(number: chain.count, returned: returned, place: place)
            chain.append(nil)
            return chain.count - 1
        }
        known.returned = min(known.returned, returned)
        if known.place != place { known.place = nil }
        seen[element] = known
        return known.number
    }
}
