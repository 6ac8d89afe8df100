import FlotillaWire
import NIOCore

extension Tree {
    /// What is chosen when the cluster of a tree is started. Its limits can be changed later.
    public struct Settings: WireCodable, Equatable {
        /// Above so many bytes in memory, the tree refuses puts, leases and new triggers.
        public var maxBytes: Int
        /// For how long the history is kept, as far as there is room. With 0, only clients compact it.
        public var historySeconds: Int
        /// The most bytes of history; 0 if only `maxBytes` bounds it. With `nil`, a new tree gets 256 MiB if `historySeconds`
        /// has its default, and otherwise 0. Nodes before 0.4 refuse a new tree for which it is set.
        public var historyBytes: Int?
        /// The revision of the empty tree.
        public var firstRevision: Int64

        public init(maxBytes: Int = 2 << 30, historySeconds: Int = 3_600, firstRevision: Int64 = 1) {
            self.maxBytes = maxBytes
            self.historySeconds = historySeconds
            self.firstRevision = firstRevision
        }

        /// The settings as `create` takes them.
        public var encoded: ByteBuffer {
            var buffer = ByteBuffer()
            encode(into: &buffer)
            return buffer
        }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeMultipleIntegers(Int64(maxBytes), Int64(historySeconds), firstRevision, endianness: .little)
            if let historyBytes { buffer.write(number: historyBytes) }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            maxBytes = try reader.number()
            historySeconds = try reader.number()
            firstRevision = try reader.integer()
            historyBytes = reader.remaining > 0 ? try reader.number() : nil
            try check()
        }

        func check() throws(WireError) {
            func check(_ name: String, _ number: Int, _ range: ClosedRange<Int>) throws(WireError) {
                if range.contains(number) { return }
                throw WireError(.limit, "\(name) must be \(range.lowerBound) to \(range.upperBound), not \(number)")
            }
            try check("max-bytes", maxBytes, 1...1 << 38)
            try check("history-seconds", historySeconds, 0...1 << 32)
            try check("history-bytes", historyBytes ?? 0, 0...1 << 38)
            try check("first-revision", Int(firstRevision), 1...Int(Limits.revision))
        }
    }

    /// The limits of every tree. An error names the limit that a request exceeds.
    public enum Limits {
        /// The longest path.
        public static let pathBytes = 4 << 10
        /// The longest pattern.
        public static let patternBytes = 1 << 10
        /// The longest key that is given as bytes.
        public static let keyBytes = 1_536 << 10
        /// The longest value.
        public static let valueBytes = 1_536 << 10
        /// The most bytes of keys and values in a transaction.
        public static let transactionBytes = 4 << 20
        /// The most conditions and operations in a transaction. Nested ones count once for each level.
        public static let operations = 4_000
        /// The most deletes of whole ranges in a transaction.
        public static let rangeDeletes = 256
        /// The most levels of nested transactions.
        public static let depth = 32
        /// The most records that one command or query looks at.
        public static let readRecords = 10_000
        /// The most bytes that one command or query reads.
        public static let readBytes = 8 << 20
        /// The longest lifetime of a key.
        public static let lifetimeSeconds = 4_000_000_000
        /// The longest lease.
        public static let leaseSeconds: Int64 = 9_000_000_000
        /// The most ranges in a query for changes.
        public static let watchedRanges = 128
        /// The most triggers.
        public static let triggers = 10_000
        /// The most announcements.
        public static let announcements = 256
        /// The longest announcement.
        public static let announcementBytes = 2 << 10
        /// The highest revision that can be set.
        public static let revision: Int64 = 1 << 60

        static func check<Number: Comparable>(
            _ number: Number, _ what: StaticString, atMost limit: Number, _ name: StaticString
        ) throws(Refusal) {
            guard number > limit else { return }
            throw Refusal(.tooLarge, "\(number) \(what), the limit is \(limit) (Tree.Limits.\(name))")
        }
    }
}
