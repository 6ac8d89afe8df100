import FlotillaWire

/// The in-memory description of a segment file.
package struct Segment: Sendable, Equatable {
    /// Why a segment was written.
    package enum Kind: Sendable, Equatable {
        /// A segment that was flushed from the memory table and contains every entry of its index range.
        case flushed
        /// A segment that contains the still needed entries of older segments. It replaces every segment whose `order`
        /// is in the range and whose number is lower than its own.
        case compacted(replaces: ClosedRange<UInt64>)
        /// A segment that was received from another node, together with the snapshot whose last entry has this index
        /// and term.
        case installed(index: LogIndex, term: Term)
        /// A segment that was flushed from the memory table, but omits the entries that a snapshot covers and does not
        /// need.
        case thinned
    }

    /// A run of consecutive entries with the same term. A run ends where the next run begins.
    package struct TermRun: Sendable, Hashable {
        /// The index of the first entry.
        package var first: LogIndex
        /// The term of the entries.
        package var term: Term

        package init(first: LogIndex, term: Term) {
            self.first = first
            self.term = term
        }
    }

    /// A cluster configuration in the log.
    package struct StoredConfiguration: Sendable, Equatable {
        /// The index of the log entry that contains the configuration.
        package var index: LogIndex
        /// The cluster's membership from this entry on.
        package var configuration: ClusterConfiguration

        package init(index: LogIndex, configuration: ClusterConfiguration) {
            self.index = index
            self.configuration = configuration
        }
    }

    /// The entries of older segments that a segment invalidates (hides), because they were overwritten in the Raft log
    /// or are covered by a snapshot. Older entries between `through` and `from` remain valid.
    package struct Hiding: Sendable, Equatable {
        /// Entries of older segments up to and including this index are invalid (hidden). The value zero invalidates no
        /// entries.
        package var through: LogIndex = .zero
        /// Entries of older segments from this index on are invalid (hidden). The value `never` invalidates no entries.
        package var from = Hiding.never

        /// An index that is higher than the index of any possible entry.
        package static let never = LogIndex(UInt64.max)
        /// The value for a segment that hides no entries of older segments.
        package static let nothing = Hiding()

        /// Returns a value that hides every entry that `self` or `other` hides.
        func union(_ other: Hiding) -> Hiding {
            Hiding(through: max(through, other.through), from: min(from, other.from))
        }
    }

    /// The member that the segment belongs to.
    package var uid: ServerUID
    /// The segment's number, which is also in its file name.
    package var number: UInt64
    /// Why the segment was written.
    package var kind: Kind
    /// A random value that distinguishes this segment from another file with the same number.
    package var salt: UInt64
    /// The index of the first entry.
    package var first: LogIndex
    /// The index of the last entry.
    package var last: LogIndex
    /// The number of entries.
    package var count: Int
    /// The size of the entries in bytes.
    package var entryBytes: Int
    /// The size of the file in bytes.
    package var fileBytes: UInt64
    /// The entries of older segments that this segment invalidates.
    package var hiding: Hiding
    /// The terms of the entries.
    package var termRuns: [TermRun]
    /// The cluster configurations among the entries.
    package var configurations: [StoredConfiguration]
    /// The leader's timestamp in the last entry, in nanoseconds since 1970.
    package var lastTime: UInt64
    /// Whether the segment's entries can be located. If corruption prevents that, the segment provides no entries, but
    /// still invalidates the entries of older segments that `hiding` specifies.
    package var isReadable: Bool
    /// The index from which the segment's entries are consecutive up to `last`. A repaired segment has gaps only in the
    /// range that a snapshot covers.
    package var denseFrom = LogIndex.zero

    /// The segment's rank by age: a newer segment has a higher order. The order equals the segment's number, except
    /// that a compacted segment takes the order of the oldest segment that it replaces.
    package var order: UInt64 { kind.order(number: number) }

    /// The highest `order` of the segments that this segment replaces, or its own order if it replaces no segment.
    var lastOrder: UInt64 { if case .compacted(let replaces) = kind { replaces.upperBound } else { order } }

    /// Whether all entries have consecutive indexes.
    package var isDense: Bool { last - first == count - 1 }
}

extension Segment.Kind {
    /// Returns the `Segment.order` (rank by age) of a segment of this kind with the given number.
    func order(number: UInt64) -> UInt64 {
        if case .compacted(let replaces) = self { return replaces.lowerBound }
        return number
    }
}

extension Segment {
    /// Creates the description from a file's header and index. Pass `nil` for an index that could not be read.
    init(_ header: SegmentHeader, _ index: SegmentIndex?) {
        self.init(
            uid: header.uid, number: header.number, kind: header.kind, salt: header.salt, first: header.first,
            last: header.last, count: Int(header.count), entryBytes: Int(header.entryBytes),
            fileBytes: header.fileLength, hiding: header.hiding, termRuns: index?.termRuns ?? [],
            configurations: index?.configurations ?? [], lastTime: index?.lastTime ?? 0, isReadable: index != nil,
            denseFrom: index?.denseFrom ?? header.last.next)
    }
}

/// A range of a segment's entries.
package struct SegmentSlice: Sendable, Equatable {
    package var segment: Segment
    /// The range of log indexes. A sparse segment, which omits unneeded entries, does not contain every index in the
    /// range.
    package var range: ClosedRange<LogIndex>

    package init(segment: Segment, range: ClosedRange<LogIndex>) {
        self.segment = segment
        self.range = range
    }
}

/// Identifies a log entry, so that a copy of the entry from any source can be verified.
package struct EntryIdentity: Sendable, Hashable {
    /// The index of the entry.
    package var index: LogIndex
    /// The term of the leader that created the entry.
    package var term: Term
    /// The CRC32C of the body.
    package var bodyChecksum: UInt32

    package init(index: LogIndex, term: Term, bodyChecksum: UInt32) {
        self.index = index
        self.term = term
        self.bodyChecksum = bodyChecksum
    }
}

extension Segment {
    /// Whether entries are on average so large that they are kept out of the page cache when they are written or
    /// copied. Reading such an entry from the disk costs little more than reading it from the cache.
    static func areLarge(entries count: Int, bytes: Int) -> Bool { bytes / max(count, 1) >= 256 << 10 }
}
