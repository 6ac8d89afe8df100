import FlotillaWire
import NIOCore

extension Tree {
    /// A request to read a range of keys, with optional filters and sorting.
    @_documentation(visibility: internal)
    public struct Read: Equatable, Sendable {
        /// The kind of result that a read returns.
        public enum Content: UInt8, Sendable {
            /// Items with their values.
            case values
            /// Items with empty values.
            case keys
            /// Only the number of keys in the range. The limit and the filters are ignored.
            case count
        }

        /// The keys to read.
        public var range: KeyRange
        /// Whether to return values, only keys, or only a count.
        public var content: Content
        /// The revision at which to read, or 0 for the current revision.
        public var revision: Int64
        /// The maximum number of items after filtering and sorting, or 0 for no limit.
        public var limit: Int
        /// A pattern that the returned keys must match.
        ///
        /// Keys longer than `Tree.Limits.pathBytes` bypass this filter, so the caller must match those keys.
        public var pattern: TreePattern?
        /// A byte offset that limits the result to one key per subtree.
        ///
        /// Among keys that are identical through the first `/` at or after this offset, only the first key is returned.
        public var branchOffset: Int?
        /// Restricts the result to keys whose most recent put is in this range of revisions.
        public var revisions: ClosedRange<Int64> = 0...Int64.max
        /// Restricts the result to keys that were created in this range of revisions.
        public var createRevisions: ClosedRange<Int64> = 0...Int64.max
        /// The sort order, or `nil` for ascending key order. If an order is set, the whole range must fit in one
        /// response.
        public var order: Order?

        /// Creates a read without filters, in ascending key order.
        public init(_ range: KeyRange, _ content: Content = .values, at revision: Int64 = 0, limit: Int = 0) {
            (self.range, self.content, self.revision, self.limit) = (range, content, revision, limit)
        }
    }

    /// A sort order for items. Items that compare equal are returned in ascending key order.
    @_documentation(visibility: internal)
    public struct Order: Equatable, WireCodable {
        /// A field by which items can be sorted. Each case corresponds to the property of `Tree.Item` with the same
        /// name.
        public enum Field: UInt8, Sendable { case key, version, createRevision, revision, value }

        /// The field to sort by.
        public var field: Field
        /// Whether the highest value comes first.
        public var isDescending: Bool

        /// Creates a sort order, which is ascending by default.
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

    /// One page of the result of a read.
    @_documentation(visibility: internal)
    public struct Page: Equatable, Sendable {
        /// The items of this page. Empty if the read requested only a count.
        public var items: [Item] = []
        /// The number of items in this page or, for a count, the number of keys in the part of the range that the page
        /// covers.
        public var count = 0
        /// Whether matching items were omitted because of the read's `limit`.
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
