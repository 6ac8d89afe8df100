import FlotillaWire

/// The keys of a tree and their history, in three indexes that share the records.
///
/// The past of a key is a chain: the event of each record refers to the record that it has replaced. So a put changes
/// one index by key, and dropping the oldest event frees what nobody can read any more.
struct TreeRecords: Sendable {
    /// The newest record of a key. A delete stays until its event is dropped.
    struct Newest: SharedTreeElement {
        let record: TreeRecord
        /// The revision, negative for a delete. A scan skips keys by it without reading their records.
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

        /// The memory that dropping it frees.
        var byteCount: Int {
            40 + (record.isPut ? 0 : record.byteCount) + (replaced.map { $0.isPut ? $0.byteCount : 0 } ?? 0)
        }
    }

    /// A key with a lifetime, sorted by what ends it.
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

        /// Compares all but the key itself.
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
    /// The events before this position are dropped, or no longer refer to what they have replaced.
    private(set) var swept: Tree.Position
    private(set) var liveBytes = 0
    private(set) var historyBytes = 0
    /// The part of `liveBytes` that is not values.
    private(set) var keyBytes = 0
    /// The part of `historyBytes` that is swept. These are the events of the oldest kept revision.
    private(set) var sweptBytes = 0
    /// How many keys have an owner.
    private(set) var ownedCount = 0

    init(swept: Tree.Position = Tree.Position(revision: 0)) { self.swept = swept }

    // MARK: Reading

    /// The present value of a key.
    subscript(key: Tree.Key) -> TreeRecord? { keys[key].flatMap { $0.record.isPut ? $0.record : nil } }

    /// Visits the newest records of the keys that may have had a value at a revision.
    func visit(_ range: Tree.KeyRange, at revision: Int64 = .max, _ body: (TreeRecord) -> Bool) {
        keys.visit(from: range.start, to: range.end, where: { $0.count > 0 || $0.revision > revision }) {
            body($0.record)
        }
    }

    /// Visits the newest records of the keys that were put or deleted after a revision that is not swept.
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

    /// How many keys have a value now.
    func count(_ range: Tree.KeyRange) -> Int {
        max(0, (range.end.map(keys.count(below:)) ?? keys.count) - keys.count(below: range.start))
    }

    /// The value that the key of a record had at a revision that is not swept.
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

    /// Visits the keys of one lease or one owner.
    func visit(dependentsOf group: Dependent.Key, _ body: (TreeRecord) -> Bool) {
        dependents.visit(from: group) { $0.compareGroup(to: group) == 0 && body($0.record) }
    }

    // MARK: Writing

    /// Adds the record that `make` returns. It gets the newest record of the key, which may be a delete.
    ///
    /// - Parameter hasEvent: `false` for a restored record that is older than the history.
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

    /// The next event that holds something which nobody needs who reads or watches from a revision on.
    func nextToSweep(for revision: Int64) -> Event? {
        guard let first = events.first, first.key.revision <= revision else { return nil }
        if first.key.revision < revision { return first }
        return events.first(from: swept).flatMap { $0.key.revision == revision ? $0 : nil }
    }

    /// Frees what `nextToSweep` has found.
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
    /// Sets the position to skip to. About one record in 512 is such a target.
    mutating func follow(_ old: TreeRecord?) {
        guard let old = old?.header else { return }
        var hash = UInt64(old.revision) &* 0x9e37_79b9_7f4a_7c15
        hash = (hash ^ hash >> 32) &* 0xd6e8_feb8_6659_fd93
        (skipRevision, skipPlace) = hash >> 55 == 0 ? (old.revision, old.place) : (old.skipRevision, old.skipPlace)
    }
}
