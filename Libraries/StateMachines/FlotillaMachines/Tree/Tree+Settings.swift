import FlotillaWire
import NIOCore

extension Tree {
    /// What is chosen when the cluster of a tree is started.
    public struct Settings: WireCodable, Equatable {
        /// Above so many bytes in memory, the tree refuses puts, leases and new triggers.
        public var maxBytes: Int
        /// For how long the history is kept, as far as there is room. With 0, only clients compact it.
        public var historySeconds: Int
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
        }

        public init(from reader: inout WireReader) throws(WireError) {
            func read(_ name: String, _ range: ClosedRange<Int64>) throws(WireError) -> Int64 {
                let number: Int64 = try reader.integer()
                if range.contains(number) { return number }
                throw WireError(.limit, "\(name) must be \(range.lowerBound) to \(range.upperBound), not \(number)")
            }
            maxBytes = Int(try read("max-bytes", 1...1 << 38))
            historySeconds = Int(try read("history-seconds", 0...1 << 32))
            firstRevision = try read("first-revision", 1...Limits.revision)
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
