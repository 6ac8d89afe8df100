import FlotillaMemory
import FlotillaWire

/// The keys of a tree and their history, in three indexes that share the records.
///
/// The history of a key is a linked list: each record's event refers to the record that was replaced. A put therefore
/// updates only one index that is sorted by key, and removing the oldest event frees the record that is no longer
/// readable.
struct TreeRecords: Sendable {
    /// The newest record of a key. If the key was deleted, the record remains as a tombstone until compaction removes
    /// the deletion from the history.
    struct Newest: SharedTreeElement {
        let record: TreeRecord
        /// The record's revision, negated for a deletion. Lets a scan skip keys without reading their records.
        private let stamp: Int64

        init(_ record: TreeRecord) {
            self.record = record
            stamp = record.isPut ? record.header.revision : -record.header.revision
        }

        var key: Tree.Key { record.key }
        var memory: MemoryRange { record.memory }
        func compare(to key: Tree.Key) -> Int { record.compareKey(to: key) }
        var summary: SharedTreeSummary { SharedTreeSummary(count: stamp > 0 ? 1 : 0, revision: abs(stamp)) }
    }

    struct Event: SharedTreeElement {
        let key: Tree.Position
        let record: TreeRecord
        var replaced: TreeRecord?

        var memory: MemoryRange { record.memory }

        /// The number of bytes of memory that are freed when compaction removes this change from the history.
        var byteCount: Int {
            40 + (record.isPut ? 0 : record.byteCount) + (replaced.map { $0.isPut ? $0.byteCount : 0 } ?? 0)
        }
    }

    /// An index entry for a key that is deleted automatically, sorted by its lease, expiry time or owner.
    struct Dependent: SharedTreeElement {
        struct Key: Comparable {
            var kind: TreeRecord.Kind
            var holder: Int64 = 0
            var owner = Tree.Key([])
            var key = Tree.Key([])

            static func < (left: Key, right: Key) -> Bool {
                (left.kind, left.holder, left.owner, left.key) < (right.kind, right.holder, right.owner, right.key)
            }
        }

        let record: TreeRecord

        var key: Key {
            Key(kind: record.header.kind, holder: record.header.holder, owner: record.owner, key: record.key)
        }

        /// Compares the record's lifetime (its kind, its lease ID or expiry time, and its owner key) with the lifetime
        /// in `key`, ignoring the key's bytes. Keys with the same lifetime form one group in the index.
        func compareGroup(to key: Key) -> Int {
            if record.header.kind != key.kind { return record.header.kind < key.kind ? -1 : 1 }
            if record.header.holder != key.holder { return record.header.holder < key.holder ? -1 : 1 }
            return record.compareOwner(to: key.owner)
        }

        func compare(to key: Key) -> Int {
            let order = compareGroup(to: key)
            return order != 0 ? order : record.compareKey(to: key.key)
        }
    }

    private(set) var keys = SharedTree<Newest>()
    private(set) var events = SharedTree<Event>()
    private(set) var dependents = SharedTree<Dependent>()
    /// The history position up to which compaction has freed memory. Each change (`Event`) before this position has
    /// been removed, or has released the older record that it replaced.
    private(set) var swept: Tree.Position
    private(set) var liveBytes = 0
    private(set) var historyBytes = 0
    /// `liveBytes` without the sizes of the values.
    private(set) var keyBytes = 0
    /// The part of `historyBytes` that compaction cannot free. These bytes belong to the changes of the oldest retained
    /// revision that compaction has already processed, and that watches may still need.
    private(set) var sweptBytes = 0
    /// The number of keys with a `whileExists` lifetime, which are deleted together with another key.
    private(set) var ownedCount = 0

    init(swept: Tree.Position = Tree.Position(revision: 0)) { self.swept = swept }

    // MARK: Reading

    /// The current record of a key, or `nil` if the key does not exist.
    subscript(key: Tree.Key) -> TreeRecord? { keys[key].flatMap { $0.record.isPut ? $0.record : nil } }

    /// Calls `body` with the newest record of each key in `range` that exists now or has changed since `revision`.
    /// These are all keys that may have existed at `revision`.
    func visit(_ range: Tree.KeyRange, at revision: Int64 = .max, _ body: (TreeRecord) -> Bool) {
        keys.visit(from: range.start, to: range.end, where: { $0.count > 0 || $0.revision > revision }) {
            body($0.record)
        }
    }

    /// Visits the newest record of each key that was put or deleted after `revision`. The history after `revision` must
    /// still be retained.
    func visit(_ range: Tree.KeyRange, changedAfter revision: Int64, _ body: (TreeRecord) -> Bool) {
        keys.visit(from: range.start, to: range.end, where: { $0.revision > revision }) { body($0.record) }
    }

    func hasChanged(_ range: Tree.KeyRange, after revision: Int64) -> Bool {
        var isFound = false
        visit(range, changedAfter: revision) { _ in
            isFound = true
            return false
        }
        return isFound
    }

    /// Returns the number of keys that currently exist in `range`.
    func count(_ range: Tree.KeyRange) -> Int {
        max(0, (range.end.map(keys.count(below:)) ?? keys.count) - keys.count(below: range.start))
    }

    /// Returns the record that the key of `newest` had at `revision`, or `nil` if the key did not exist then. The
    /// history after `revision` must still be retained.
    func past(of newest: TreeRecord, at revision: Int64, _ budget: inout TreeBudget) -> TreeRecord? {
        var record = newest
        while record.header.revision > revision {
            budget.records -= 1
            let skip = Tree.Position(revision: record.header.skipRevision, place: record.header.skipPlace)
            let position = skip.revision > revision ? min(skip, record.position) : record.position
            guard let earlier = events[position]?.replaced else { return nil }
            record = earlier
        }
        return record.isPut ? record : nil
    }

    /// Calls `body` for each key that is attached to the lease or the owner key in `group`, until `body` returns
    /// `false`.
    func visit(dependentsOf group: Dependent.Key, _ body: (TreeRecord) -> Bool) {
        dependents.visit(from: group) { $0.compareGroup(to: group) == 0 && body($0.record) }
    }

    // MARK: Writing

    /// Adds the record that `make` returns. `make` receives the key's newest record, which may be a deletion.
    ///
    /// - Parameter hasEvent: `false` for a restored record that is older than the retained history.
    mutating func add(_ key: Tree.Key, hasEvent: Bool = true, _ make: (TreeRecord?) -> TreeRecord) {
        var made: Event?
        keys.update(key) { old in
            let record = make(old?.record)
            made = Event(key: record.position, record: record, replaced: old?.record)
            return Newest(record)
        }
        guard var event = made else { return }
        if let old = event.replaced, old.isPut {
            liveBytes -= old.byteCount
            keyBytes -= old.keyByteCount
            if old.header.kind == .owned { ownedCount -= 1 }
            if old.isDependent { dependents.remove(Dependent(record: old).key) }
        }
        if event.record.isPut {
            liveBytes += event.record.byteCount
            keyBytes += event.record.keyByteCount
        }
        if event.record.header.kind == .owned { ownedCount += 1 }
        if event.record.isDependent { dependents.put(Dependent(record: event.record)) }
        guard hasEvent else { return }
        if event.key < swept {
            event.replaced = nil
            sweptBytes += event.byteCount
        }
        historyBytes += event.byteCount
        events.put(event)
    }

    /// Returns the next event for compaction to process: an event that holds data which reads and watches at or after
    /// `revision` do not need. Returns `nil` if there is no such event.
    func nextToSweep(for revision: Int64) -> Event? {
        guard let first = events.first, first.key.revision <= revision else { return nil }
        if first.key.revision < revision { return first }
        return events.first(from: swept).flatMap { $0.key.revision == revision ? $0 : nil }
    }

    /// Frees the memory of a change (`Event`) that `nextToSweep` returned. A change before `revision` is removed. A
    /// change in `revision` itself is retained for watches, and only releases the older record that it replaced.
    mutating func sweep(_ event: Event, for revision: Int64) {
        historyBytes -= event.byteCount
        if event.key < swept { sweptBytes -= event.byteCount }
        swept = max(swept, event.key.next)
        guard event.key.revision < revision else {
            let kept = Event(key: event.key, record: event.record)
            historyBytes += kept.byteCount
            sweptBytes += kept.byteCount
            return events.put(kept)
        }
        events.remove(event.key)
        guard !event.record.isPut else { return }
        let key = event.record.key
        if keys[key]?.record.position == event.key { keys.remove(key) }
    }
}

extension TreeRecord.Header {
    /// Sets this record's skip pointer, which lets a read at an old revision jump over many versions of the key. `old`
    /// is the key's previous record. A hash of the revision selects about one record in 512 as a skip target. The
    /// pointer refers to `old` if `old` is a target, and is otherwise copied from `old`.
    mutating func follow(_ old: TreeRecord?) {
        guard let old = old?.header else { return }
        var hash = UInt64(old.revision) &* 0x9e37_79b9_7f4a_7c15
        hash = (hash ^ hash >> 32) &* 0xd6e8_feb8_6659_fd93
        (skipRevision, skipPlace) = hash >> 55 == 0 ? (old.revision, old.place) : (old.skipRevision, old.skipPlace)
    }
}
