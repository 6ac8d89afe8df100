import FlotillaWire
import NIOCore

/// Builds a tree from the contents of another store, outside any cluster.
extension Tree {
    /// Creates a tree of version 1 that is compacted at `revision`, or at the settings' first revision if that is later.
    package init(importingAt revision: Int64, settings: Settings) {
        self.init(settings: settings)
        upgrade()
        self.revision = max(self.revision, revision)
        history = History(startingAt: self.revision)
    }

    package mutating func importLease(_ lease: Lease, seconds: Int64) throws(Refusal) {
        _ = try grant(lease, seconds: seconds)
        leases.isTimerSet = true
    }

    /// Adds a new key, whose revisions must be earlier than the tree's revision.
    ///
    /// - Parameter lease: A lease that has been imported, or `nil`.
    package mutating func importKey(
        _ key: Key, _ value: ByteBuffer, version: Int64, createRevision: Int64, revision: Int64, lease: Lease?
    ) throws(Refusal) {
        try Limits.check(key.bytes.count, "bytes in a key", atMost: Limits.keyBytes, "keyBytes")
        try Limits.check(value.readableBytes, "bytes in a value", atMost: Limits.valueBytes, "valueBytes")
        var header = TreeRecord.Header(lease == nil ? .lasting : .leased, at: Position(revision: revision))
        (header.version, header.createRevision, header.holder) = (version, createRevision, lease?.id ?? 0)
        records.add(key, hasEvent: false) { _ in TreeRecord(header, key: key, value: value) }
        try checkCapacity()
    }
}
