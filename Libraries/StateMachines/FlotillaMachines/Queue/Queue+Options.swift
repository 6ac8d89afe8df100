import FlotillaMachine
import FlotillaWire
import NIOCore

extension Queue {
    /// The options of a queue, which can be changed while it runs. Requires version 4.
    public struct Options: WireCodable, Equatable {
        /// The age at which a message is deleted in any state, or 0 to keep messages of any age.
        public private(set) var maximumAgeMilliseconds: UInt64 = 0
        /// How long the queue remembers a deduplication key, or 0 to remember the last 16,384 keys.
        public private(set) var deduplicationMilliseconds: UInt64 = 0
        /// Texts that applications store with the queue, and that the queue itself does not interpret. There can be 128
        /// labels, with 64 KiB in total.
        public private(set) var labels: [String: String] = [:]
        /// The number of changes so far.
        public private(set) var revision: UInt64 = 0

        package static let labelsMax = 128
        private static let labelBytesMax = 64 << 10

        init() {}

        /// Writes the two times and the revision (8 bytes each), followed by the labels.
        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeMultipleIntegers(
                maximumAgeMilliseconds, deduplicationMilliseconds, revision, endianness: .little)
            buffer.writeTexts(labels)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            (maximumAgeMilliseconds, deduplicationMilliseconds) = (try reader.integer(), try reader.integer())
            (revision, labels) = (try reader.integer(), try reader.texts(limit: Self.labelsMax))
        }

        mutating func apply(_ changes: OptionChanges) -> Reply {
            guard changes.ifRevision ?? revision == revision else { return .done(count: 0) }
            var changed = labels
            for (name, value) in changes.labels { changed[name] = value }
            let bytes = changed.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
            guard changed.count <= Self.labelsMax, bytes <= Self.labelBytesMax else { return .full }
            labels = changed
            maximumAgeMilliseconds = changes.maximumAgeMilliseconds ?? maximumAgeMilliseconds
            deduplicationMilliseconds = changes.deduplicationMilliseconds ?? deduplicationMilliseconds
            revision &+= 1
            return .done(count: 1)
        }
    }

    /// Changes to the ``Options`` of a queue. A `nil` time leaves that option unchanged.
    public struct OptionChanges: WireCodable, Equatable {
        /// The new maximum age of messages, or 0 for none.
        public var maximumAgeMilliseconds: UInt64?
        /// The new deduplication window, or 0 for none.
        public var deduplicationMilliseconds: UInt64?
        /// The labels to set. A `nil` value removes the label.
        public var labels: [String: String?]
        /// The revision that the options must have, or `nil` to change them in any case.
        public var ifRevision: UInt64?

        /// Creates a change of the given options.
        public init(
            maximumAgeMilliseconds: UInt64? = nil, deduplicationMilliseconds: UInt64? = nil,
            labels: [String: String?] = [:], ifRevision: UInt64? = nil
        ) {
            self.maximumAgeMilliseconds = maximumAgeMilliseconds
            self.deduplicationMilliseconds = deduplicationMilliseconds
            (self.labels, self.ifRevision) = (labels, ifRevision)
        }

        /// Writes the two times and the revision, each behind a flag that says whether it is present. Then follow the
        /// labels to set, and the names of the labels to remove.
        public func encode(into buffer: inout ByteBuffer) {
            for number in [maximumAgeMilliseconds, deduplicationMilliseconds, ifRevision] {
                buffer.writeOptional(number)
            }
            buffer.writeTexts(labels.compactMapValues { $0 })
            buffer.writeList(labels.filter { $0.value == nil }.keys.sorted()) { $0.writeWholeText($1) }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            maximumAgeMilliseconds = try reader.optionalInteger()
            deduplicationMilliseconds = try reader.optionalInteger()
            ifRevision = try reader.optionalInteger()
            labels = try reader.texts(limit: Options.labelsMax)
            let removed = try reader.list(limit: Options.labelsMax) { (reader) throws(WireError) in
                try reader.wholeText()
            }
            for name in removed { labels.updateValue(nil, forKey: name) }
        }
    }
}
