import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Measures whether the disk of the write-ahead log is too slow for leaders: how long no record has become durable
/// though some wait, and how many of the last writes were slow.
///
/// Only progress counts, not the length of the queue. A backlog that gets shorter is load, not a stall.
struct DiskHealth {
    /// The writes of a period.
    private struct Window {
        var writes = 0
        var slow = 0
    }

    /// The length of a window. The current window and the one before count, so a slow write counts for 5 to 10 seconds.
    private static let windowLength = Duration.seconds(5)

    /// How many records were handed to the log, and how many of them it has completed.
    private(set) var submitted: UInt64 = 0
    private(set) var settled: UInt64 = 0
    private var batches: UInt64 = 0
    /// The time to write and sync each batch.
    private(set) var syncLatency = NamedHistogram("wal_sync_nanoseconds", bounds: Kernel.latencyBounds)
    /// Since when records wait and the log has completed none; `nil` while none wait.
    private var waitingSince: Instant?

    /// When the log last said that the disk is full; `nil` while there is space.
    private var diskFullAt: Instant?

    private var window = Window()
    private var windowBefore = Window()
    private var windowStart: Instant

    /// Whether the servers know that no record becomes durable at the moment.
    var isStalled = false
    /// Since when the disk is too slow for leaders; `nil` while it is fast enough.
    private(set) var slowSince: Instant?
    /// The longest time without a durable record since then.
    private(set) var longestWait = Duration.zero
    /// Whether the node was told to end because its disk hangs.
    var hasGivenUp = false

    init(now: Instant) { windowStart = now }

    mutating func recordsSubmitted(_ count: Int, at now: Instant) {
        guard count > 0 else { return }
        submitted += UInt64(count)
        if waitingSince == nil { waitingSince = now }
    }

    /// The log has completed records, or its status has changed.
    ///
    /// - Parameter limit: a write that took longer is slow.
    mutating func completed(_ status: WALStatus, at now: Instant, limit: Duration) {
        if status.batches > batches {
            let wait = waited(until: now)
            syncLatency.record(status.lastSyncNanoseconds)
            window.writes += 1
            if wait > limit { window.slow += 1 }
            longestWait = max(longestWait, wait)
        }
        diskFullAt = status.diskFull ? now : nil
        batches = status.batches
        settled = max(settled, status.settled)
        waitingSince = settled < submitted ? now : nil
    }

    /// The process was suspended. What waited during that time says nothing about the disk.
    mutating func restart(at now: Instant) {
        if waitingSince != nil { waitingSince = now }
        if diskFullAt != nil { diskFullAt = now }
    }

    /// How long no record has become durable though some wait. A full disk does not count as stalled while the log
    /// keeps saying that it is full.
    func waited(until now: Instant) -> Duration {
        // When there is space again, the log is silent until it has prepared its next file. That may take long.
        guard let waitingSince else { return .zero }
        guard let diskFullAt else { return now - waitingSince }
        return max(.zero, now - max(diskFullAt, waitingSince) - Self.fullDiskInterval)
    }

    /// How often the log checks whether the disk still is full.
    private static let fullDiskInterval = Duration.nanoseconds(Int64(WriteAheadLog.retryNanoseconds))

    /// The writes of both windows, and how many of them were slow.
    var recent: (writes: Int, slow: Int) {
        (window.writes + windowBefore.writes, window.slow + windowBefore.slow)
    }

    /// Whether more than one in a hundred of these writes was slow. A single slow write does not count.
    private var isSlow: Bool { recent.slow >= 2 && recent.slow * 100 > recent.writes }

    /// - Returns: `true` if the disk has become too slow for leaders, `false` if it has recovered, `nil` if nothing has
    ///   changed.
    mutating func judge(at now: Instant, limit: Duration) -> Bool? {
        if now - windowStart >= Self.windowLength {
            // If this was not called for long, both windows are old.
            windowBefore = now - windowStart < Self.windowLength * 2 ? window : Window()
            window = Window()
            windowStart = now
        }
        let wait = waited(until: now)
        let isTooSlow = wait > limit || isSlow
        if isTooSlow { longestWait = max(longestWait, wait) }
        guard isTooSlow != (slowSince != nil) else { return nil }
        if isTooSlow {
            slowSince = now
            longestWait = wait
        } else {
            slowSince = nil
        }
        return isTooSlow
    }
}
