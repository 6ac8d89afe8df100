import FlotillaWire
import NIOCore

extension Tree {
    /// The size limits, history retention and initial revision of a tree.
    ///
    /// Pass ``encoded`` as the settings when you create the cluster. Creation fails if a value is outside its range.
    /// You can change every setting except ``firstRevision`` later with `changeLimits`.
    public struct Settings: WireCodable, Equatable {
        /// The memory use in bytes above which the tree rejects puts, new leases and new triggers.
        ///
        /// The default is 2 GiB, and the range is 1 byte to 256 GiB.
        public var maxBytes: Int
        /// The number of seconds for which history is retained, if the size limits allow.
        ///
        /// The default is one hour, and the maximum is 2^32 seconds. With 0, only ``historyBytes`` and explicit
        /// compaction remove history.
        public var historySeconds: Int
        /// The maximum size of the history in bytes, up to 256 GiB.
        ///
        /// With 0, only ``maxBytes`` limits the size. With `nil`, a new tree uses 256 MiB if ``historySeconds`` has its
        /// default value, and otherwise 0.
        public var historyBytes: Int?
        /// The revision of the empty tree, from 1 (the default) to ``Tree/Limits/revision``. The first write creates
        /// the next revision.
        public var firstRevision: Int64

        /// Creates settings for a new tree. To choose a size limit for the history, set ``historyBytes`` afterwards.
        public init(maxBytes: Int = 2 << 30, historySeconds: Int = 3_600, firstRevision: Int64 = 1) {
            self.maxBytes = maxBytes
            self.historySeconds = historySeconds
            self.firstRevision = firstRevision
        }

        /// The encoded settings, for the `settings` parameter of the client's `create` method.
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

        /// Changes one setting from a text such as `max-bytes=1000`. The value's range is not checked.
        package mutating func assign(_ text: String) throws(WireError) {
            let parts = text.split(separator: "=", maxSplits: 1)
            guard parts.count == 2, let number = Int(parts[1]) else {
                throw WireError(.malformed, "'\(text)' must have the form name=number")
            }
            switch parts[0] {
            case "max-bytes": maxBytes = number
            case "history-seconds": historySeconds = number
            case "history-bytes": historyBytes = number
            case "first-revision": firstRevision = Int64(number)
            default:
                throw WireError(
                    .malformed,
                    "'\(text)': the settings of a tree are max-bytes, history-seconds, history-bytes and first-revision"
                )
            }
        }

        package func check() throws(WireError) {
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

    /// The fixed limits that apply to every tree. If a request exceeds a limit, the error names that limit.
    public enum Limits {
        /// The maximum length of a path, including its escapes: 4 KiB.
        public static let pathBytes = 4 << 10
        /// The maximum length of a pattern, including its escapes: 1 KiB.
        public static let patternBytes = 1 << 10
        /// The maximum length of a key that is given as raw bytes: 1.5 MiB.
        public static let keyBytes = 1_536 << 10
        /// The maximum size of a value: 1.5 MiB.
        public static let valueBytes = 1_536 << 10
        /// The maximum total size of the keys and values in a transaction: 4 MiB.
        public static let transactionBytes = 4 << 20
        /// The maximum number of conditions and operations in a transaction: 4,000.
        ///
        /// A nested condition or operation counts once for each transaction that encloses it.
        public static let operations = 4_000
        /// The maximum number of range deletions in a transaction: 256.
        public static let rangeDeletes = 256
        /// The maximum nesting depth of transactions: 32.
        public static let depth = 32
        /// The maximum number of records that the reads and conditions of one command or query examine: 10,000.
        ///
        /// The limit does not apply to the number of keys that a command deletes.
        public static let readRecords = 10_000
        /// The maximum amount of data that one command or query reads: 8 MiB.
        public static let readBytes = 8 << 20
        /// The maximum time to live of a key: 4 billion seconds.
        public static let lifetimeSeconds = 4_000_000_000
        /// The maximum duration of a lease: 9 billion seconds.
        public static let leaseSeconds: Int64 = 9_000_000_000
        /// The maximum number of key ranges in one query for changes: 128.
        public static let watchedRanges = 128
        /// The maximum number of triggers in a tree: 10,000.
        public static let triggers = 10_000
        /// The maximum number of announcements in a tree: 256.
        ///
        /// An announcement is data that a client, such as an etcd gateway, publishes about itself for the duration of
        /// its session.
        public static let announcements = 256
        /// The maximum size of an announcement: 2 KiB.
        public static let announcementBytes = 2 << 10
        /// The highest revision that a tree can start at or be explicitly advanced to: 2^60.
        public static let revision: Int64 = 1 << 60

        static func check<Number: Comparable>(
            _ number: Number, _ what: StaticString, atMost limit: Number, _ name: StaticString
        ) throws(Refusal) {
            guard number > limit else { return }
            throw Refusal(.tooLarge, "\(number) \(what), the limit is \(limit) (Tree.Limits.\(name))")
        }
    }
}
