import FlotillaConsensus
import FlotillaMemory

/// Limits the entries that a leader has appended but that are not durable on its node yet.
///
/// All members of a node share one write-ahead log and one event loop, so a command waits behind the entries that other
/// members have already appended. A member that writes alone gets a wide window. While other members are writing too,
/// the window is just large enough to make a sync worthwhile, which keeps batches short on every node of the cluster.
/// The window does not depend on acknowledgements from followers, so it does not limit throughput on long links.
struct AppendWindow {
    /// An amount of log entries. A member has used up its window when it reaches either number.
    struct Size: Equatable {
        var bytes: Int
        var entries: Int

        var isEmpty: Bool { bytes <= 0 || entries <= 0 }

        /// Returns how many commands of a frame fit, judged by their average size. If the window is not empty, at least
        /// one command fits, regardless of its size.
        func commandsThatFit(of count: Int, bytes frameBytes: Int) -> Int {
            guard !isEmpty else { return 0 }
            return min(count, entries, frameBytes <= bytes ? count : max(1, count * bytes / frameBytes))
        }
    }

    /// Processing a small entry costs about as much as writing this many bytes.
    private static let bytesPerEntry = 256
    /// The narrow window has one byte for this many nanoseconds of a sync, so a member can write up to about 60 MB
    /// per second through the narrow window, even on a disk with slow syncs.
    private static let nanosecondsPerByte: UInt64 = 16
    /// The window of a member whose flush is behind. A flush writes this much at a time.
    private static let flushBytes = 1 << 20

    private let bounds: ClosedRange<Int>
    private var writers = RecentActivity()

    /// The duration of the shortest recent sync. Longer syncs include the time for the data, and the time spent waiting
    /// for other writers.
    private var shortestSync = RecentMinimum(periodSeconds: 10)
    private var narrowBytes: Int

    /// - Parameter bytes: The smallest size of the narrow window, and the size of the wide window.
    init(bytes: ClosedRange<Int>) { (bounds, narrowBytes) = (bytes, bytes.lowerBound) }

    /// Records that the member in `slot`, whether leader or follower, has appended entries.
    @inline(__always)
    mutating func recordWrite(by slot: Int, at now: Instant) { writers.record(slot, at: now.nanoseconds) }

    /// Records how long the write-ahead log took to make its latest batch durable.
    mutating func recordSync(nanoseconds: UInt64, at now: Instant) {
        guard nanoseconds > 0 else { return }
        shortestSync.record(nanoseconds: nanoseconds, at: now.nanoseconds)
        let bytes = (shortestSync.nanoseconds ?? 0) / Self.nanosecondsPerByte
        narrowBytes = min(max(Int(clamping: bytes), bounds.lowerBound), bounds.upperBound)
    }

    /// The number of entries that every window has, whatever other members do.
    var guaranteedEntries: Int { narrowBytes / Self.bytesPerEntry }

    /// Returns the window of the member in `slot`.
    ///
    /// - Parameter isFlushBehind: Whether the member appends entries faster than they are flushed to segments. Shorter
    ///   writes to the write-ahead log then leave the flush a larger share of the disk.
    func size(for slot: Int, isFlushBehind: Bool, at now: Instant) -> Size {
        if writers.hasUser(otherThan: slot, at: now.nanoseconds) {
            return Size(bytes: narrowBytes, entries: guaranteedEntries)
        }
        let bytes = isFlushBehind ? max(narrowBytes, Self.flushBytes) : .max
        return Size(bytes: min(bytes, bounds.upperBound), entries: .max)
    }
}
