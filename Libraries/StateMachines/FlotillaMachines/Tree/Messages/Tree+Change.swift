import FlotillaWire
import NIOCore

extension Tree {
    /// The position of a change in the tree's history.
    @_documentation(visibility: internal)
    public struct Position: Comparable, WireCodable {
        /// The revision that contains the change.
        public var revision: Int64
        /// The zero-based index of the change within its revision.
        public var place: UInt32

        /// Creates a position, by default at the start of `revision`.
        public init(revision: Int64, place: UInt32 = 0) { (self.revision, self.place) = (revision, place) }

        /// The next position within the same revision.
        public var next: Position { Position(revision: revision, place: place &+ 1) }

        public static func < (left: Position, right: Position) -> Bool {
            (left.revision, left.place) < (right.revision, right.place)
        }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeMultipleIntegers(revision, place, endianness: .little)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(revision: try reader.counter(), place: try reader.integer())
        }
    }

    /// A put or a deletion of one key, as recorded in the tree's history.
    public struct Change: Equatable, Sendable {
        /// The reason why a key changed.
        public enum Cause: UInt8, Sendable {
            /// A client created or updated the key.
            case put
            /// A client deleted the key.
            case deleted
            /// The key was deleted because its time to live elapsed, or because its lease expired or was revoked.
            case expired
            /// The key was deleted together with its owner, the key named in ``Tree/Lifetime/whileExists(_:)``.
            case ownerGone
        }

        /// The key that changed.
        public var key: Key
        /// The position of the change in the history: its revision and its index within that revision.
        public var position: Position
        /// The reason why the key changed.
        public var cause: Cause
        /// The item before the change, or `nil` if the key did not exist.
        ///
        /// Also `nil` if the previous item has been compacted, or if a watch reports an existing item as part of its
        /// initial state.
        public var old: Item?
        /// The item after the change, or `nil` if the key was deleted.
        public var new: Item?
        /// The item at the previous revision, or `.some(nil)` if the key did not exist then. Set only if the key had
        /// already changed earlier in the same revision.
        var earlier: Item??

        /// The key's item at the previous revision. Differs from `old` if a transaction changed the key twice.
        package var beforeRevision: Item? { earlier ?? old }
        /// The key as a path.
        public var path: TreePath { TreePath(key: key) }
        /// The revision that contains the change. All changes of one transaction have the same revision.
        public var revision: Int64 { position.revision }

        /// Whether the key had a previous item that is missing from `old` because of compaction.
        package var lacksOld: Bool { old == nil && new?.version != 1 }

        var byteCount: Int {
            key.bytes.count + (old?.byteCount ?? 0) + (new?.byteCount ?? 0) + (earlier??.byteCount ?? 0) + 128
        }
    }

    /// A request for the changes to a set of key ranges.
    @_documentation(visibility: internal)
    public struct ChangeRequest: Equatable, WireCodable {
        /// The position at which to start reading the history, inclusive.
        public var start: Position
        /// The key ranges whose changes are returned, at most `Tree.Limits.watchedRanges`.
        public var ranges: [KeyRange]
        /// The maximum number of changes to return, or 0 for as many as fit in a page.
        public var limit: Int
        /// Whether a node may delay its response while there are no matching changes.
        ///
        /// The flag is encoded as an extra byte after the query. Only `Tree.queryToRepeat` reads the byte.
        package var waitsForNews = false

        /// Creates a request for the changes to `ranges` at or after `start`.
        public init(from start: Position, in ranges: [KeyRange], limit: Int = 0) {
            (self.start, self.ranges, self.limit) = (start, ranges, limit)
        }

        public func encode(into buffer: inout ByteBuffer) {
            start.encode(into: &buffer)
            buffer.write(all: ranges)
            buffer.write(number: limit)
            if waitsForNews { buffer.writeBool(true) }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(
                from: try Position(from: &reader), in: try reader.all(limit: Limits.watchedRanges),
                limit: try reader.number())
        }
    }

    /// One page of changes from the history. A page may end in the middle of a revision.
    @_documentation(visibility: internal)
    public struct ChangePage: Equatable, Sendable {
        /// The matching changes, oldest first.
        public var changes: [Change]
        /// The start position for the next request. The page contains all requested changes before this position.
        public var next: Position

        /// The newest revision whose matching changes have all been returned.
        public var wholeRevision: Int64 { next.revision - 1 }
    }
}

extension Tree.Change: WireCodable {
    /// Creates a change that reports an existing item as if the item had just been created.
    package init(existing item: Tree.Item) {
        self.init(key: item.key, position: Tree.Position(revision: item.revision), cause: .put, new: item)
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.write(treeKey: key)
        position.encode(into: &buffer)
        buffer.write(tag: cause.rawValue)
        buffer.write(optional: old)
        buffer.write(optional: new)
        buffer.writeBool(earlier != nil)
        if let earlier { buffer.write(optional: earlier) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            key: try reader.treeKey(), position: try Tree.Position(from: &reader), cause: try reader.option(),
            old: try reader.optional(), new: try reader.optional())
        if try reader.bool() { earlier = .some(try reader.optional()) }
    }
}

extension Tree.ChangePage: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.reserveCapacity(minimumWritableBytes: changes.reduce(0) { $0 + $1.byteCount })
        buffer.write(all: changes)
        next.encode(into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(changes: try reader.all(), next: try Tree.Position(from: &reader))
    }
}
