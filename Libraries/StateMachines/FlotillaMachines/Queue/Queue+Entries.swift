extension Queue {
    /// The queue's messages, by ID. Unlike a `Dictionary`, the B+ tree frees memory as it shrinks, and a change during
    /// a snapshot copies only a few nodes.
    struct Entries: Sendable {
        private struct Numbered: SharedTreeElement {
            let key: UInt64
            let entry: Entry
        }

        private var tree = SharedTree<Numbered>()

        var count: Int { tree.count }
        var isEmpty: Bool { count == 0 }

        subscript(id: UInt64) -> Entry? {
            get { tree[id]?.entry }
            set { if let newValue { tree.put(Numbered(key: id, entry: newValue)) } else { tree.remove(id) } }
        }

        /// Calls `body` for each message with an ID of at least `id`, in ascending order, until `body` returns `false`.
        func visit(from id: UInt64, _ body: (UInt64, Entry) -> Bool) { tree.visit(from: id) { body($0.key, $0.entry) } }
    }
}
