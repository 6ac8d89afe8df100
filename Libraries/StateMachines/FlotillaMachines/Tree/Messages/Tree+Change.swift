import FlotillaWire
import NIOCore

extension Tree {
    /// Where a change is in the history.
    @_documentation(visibility: internal)
    public struct Position: Comparable, WireCodable {
        public var revision: Int64
        /// How many changes of the same revision come before it.
        public var place: UInt32

        public init(revision: Int64, place: UInt32 = 0) { (self.revision, self.place) = (revision, place) }

        /// The lowest position after this one.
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

    /// A put or a delete of one key.
    public struct Change: Equatable, Sendable {
        /// Why a key has changed.
        public enum Cause: UInt8, Sendable {
            case put
            /// A client has deleted it.
            case deleted
            /// Its time was over, or its lease has ended.
            case expired
            /// The key of `Lifetime.whileExists` has gone.
            case ownerGone
        }

        public var key: Key
        public var position: Position
        public var cause: Cause
        /// The item before; `nil` for a new key.
        public var old: Item?
        /// The item after; `nil` if the key has gone.
        public var new: Item?
        /// Set only if the same revision has changed the key before: the item one revision earlier, if there was one.
        var earlier: Item??

        /// The item one revision earlier. It differs from `old` if a transaction changes a key twice.
        package var beforeRevision: Item? { earlier ?? old }
        /// The key as a path.
        public var path: TreePath { TreePath(key: key) }
        public var revision: Int64 { position.revision }

        /// Whether the item before is missing, because it was compacted.
        package var lacksOld: Bool { old == nil && new?.version != 1 }

        var byteCount: Int {
            key.bytes.count + (old?.byteCount ?? 0) + (new?.byteCount ?? 0) + (earlier??.byteCount ?? 0) + 128
        }
    }

    /// Asks for the changes in some ranges.
    @_documentation(visibility: internal)
    public struct ChangeRequest: Equatable, WireCodable {
        public var start: Position
        public var ranges: [KeyRange]
        /// The most changes; 0 for a full page.
        public var limit: Int
        /// Whether a node may hold the answer back while it would have no changes. This is one more byte behind the
        /// query. Only `Tree.queryToRepeat` reads it, and nodes before 0.4 ignore it.
        package var waitsForNews = false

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

    /// Changes in the order of the history. A page may end within a revision.
    @_documentation(visibility: internal)
    public struct ChangePage: Equatable, Sendable {
        public var changes: [Change]
        /// Where to go on. No change before it is missing.
        public var next: Position

        /// The newest revision of which no change is still to come.
        public var wholeRevision: Int64 { next.revision - 1 }
    }
}

extension Tree.Change: WireCodable {
    /// An item as if it had just been created.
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
