import FlotillaWire
import NIOCore

extension Tree {
    /// Reads a range of keys.
    @_documentation(visibility: internal)
    public struct Read: Equatable, Sendable {
        /// What a read returns.
        public enum Content: UInt8, Sendable {
            case values
            /// Items with empty values.
            case keys
            /// The number of all keys in the range, whatever the limit and the filters are.
            case count
        }

        public var range: KeyRange
        public var content: Content
        /// 0 for the present.
        public var revision: Int64
        /// The most items, after filtering and sorting; 0 for no limit.
        public var limit: Int
        /// Leaves out the keys that don't match. Keys that are too long for a path stay: the caller must match them.
        public var pattern: TreePattern?
        /// Of the keys that are equal up to the first `/` at or after this offset, only the first is returned.
        public var branchOffset: Int?
        /// Leaves out the keys that were last put at other revisions.
        public var revisions: ClosedRange<Int64> = 0...Int64.max
        /// Leaves out the keys that were created at other revisions.
        public var createRevisions: ClosedRange<Int64> = 0...Int64.max
        /// `nil` for ascending keys. With another order, the whole range must fit into one answer.
        public var order: Order?

        public init(_ range: KeyRange, _ content: Content = .values, at revision: Int64 = 0, limit: Int = 0) {
            (self.range, self.content, self.revision, self.limit) = (range, content, revision, limit)
        }
    }

    /// An order of items. Equal ones come by ascending keys.
    @_documentation(visibility: internal)
    public struct Order: Equatable, WireCodable {
        /// What items are sorted by.
        public enum Field: UInt8, Sendable { case key, version, createRevision, revision, value }

        public var field: Field
        public var isDescending: Bool

        public init(by field: Field, isDescending: Bool = false) {
            (self.field, self.isDescending) = (field, isDescending)
        }

        package func areInOrder(_ first: Item, _ second: Item) -> Bool {
            let (low, high) = isDescending ? (second, first) : (first, second)
            switch field {
            case .key: return low.key < high.key
            case .version: return low.version < high.version
            case .createRevision: return low.createRevision < high.createRevision
            case .revision: return low.revision < high.revision
            case .value:
                return low.value.withUnsafeReadableBytes { low in
                    high.value.withUnsafeReadableBytes { ByteOrder.compare(low, $0) < 0 }
                }
            }
        }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.write(tag: field.rawValue)
            buffer.writeBool(isDescending)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            self.init(by: try reader.option(), isDescending: try reader.bool())
        }
    }

    /// The result of a read, or a part of it.
    @_documentation(visibility: internal)
    public struct Page: Equatable, Sendable {
        public var items: [Item] = []
        /// The number of items, or of the keys that were counted.
        public var count = 0
        /// Whether the limit has cut something off.
        public var isCut = false
        /// The key with which the next page begins; `nil` after the last page.
        public var next: Key?
    }
}

extension Tree.Read: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        range.encode(into: &buffer)
        buffer.write(tag: content.rawValue)
        buffer.write(
            numbers: revision, Int64(limit), revisions.lowerBound, revisions.upperBound, createRevisions.lowerBound,
            createRevisions.upperBound)
        buffer.write(optional: pattern)
        buffer.write(optional: branchOffset.map { Int64($0) })
        buffer.write(optional: order)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        func span() throws(WireError) -> ClosedRange<Int64> {
            let (low, high): (Int64, Int64) = (try reader.integer(), try reader.integer())
            guard low <= high else { throw WireError(.malformed, "a range of revisions ends before it begins") }
            return low...high
        }
        self.init(
            try Tree.KeyRange(from: &reader), try reader.option(), at: try reader.integer(), limit: try reader.number())
        revisions = try span()
        createRevisions = try span()
        pattern = try reader.optional()
        branchOffset = try reader.bool() ? Int(try reader.counter()) : nil
        order = try reader.optional()
    }
}

extension Tree.Page: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.write(all: items)
        encodeAfterItems(into: &buffer)
    }

    func encodeAfterItems(into buffer: inout ByteBuffer) {
        buffer.write(number: count)
        buffer.writeBool(isCut)
        buffer.write(optionalKey: next)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        try self.init(items: try reader.all(), restFrom: &reader)
    }

    init(items: [Tree.Item], restFrom reader: inout WireReader) throws(WireError) {
        self.init(
            items: items, count: try reader.number(), isCut: try reader.bool(),
            next: try reader.optionalKey())
    }
}
