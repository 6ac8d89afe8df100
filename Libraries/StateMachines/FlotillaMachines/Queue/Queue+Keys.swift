import FlotillaMachine

extension Queue {
    /// The deduplication keys that a queue remembers.
    struct Keys: Sendable {
        struct Record: SharedTreeElement {
            /// The ID of the message that was enqueued with the key.
            let key: UInt64
            let name: Name
            /// When the message was enqueued, or zero if that was before version 4.
            let time: LeaderTime
        }

        private var records = SharedTree<Record>()
        private var ids = RankedSet<Name>()
        /// The total size of the keys.
        private(set) var bytes = 0

        var count: Int { records.count }
        var oldest: Record? { records.first }

        subscript(name: Name) -> Record? {
            ids.first(from: Ranked(name, 0)).flatMap { $0.rank == name ? records[$0.id] : nil }
        }

        /// Calls `body` for the keys of the messages with an ID of at least `id`, until `body` returns `false`.
        func visit(from id: UInt64, _ body: (Record) -> Bool) { records.visit(from: id, body) }

        /// Adds a key, and forgets an earlier use of the same key.
        mutating func remember(_ record: Record) {
            if let earlier = self[record.name] { forget(earlier.key) }
            records.put(record)
            ids.set(Ranked(record.name, record.key), isMember: true)
            bytes += record.name.bytes.count
        }

        /// Forgets the key of a message, if there is one.
        mutating func forget(_ id: UInt64) {
            guard let record = records[id] else { return }
            records.remove(id)
            ids.set(Ranked(record.name, id), isMember: false)
            bytes -= record.name.bytes.count
        }
    }
}
