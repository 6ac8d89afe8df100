import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Decides whether the disk of the write-ahead log is too slow to host leaders. The decision depends on how long
/// pending records have waited without any record becoming durable, and on how many recent writes were slow.
///
/// The length of the write queue is ignored, because a long queue that makes progress indicates load and not a stall.
package struct DiskHealth {
    /// The number of writes, and of slow writes, in one measurement window.
    private struct Window {
        var writes = 0
        var slow = 0
    }

    /// The length of a measurement window. The current and the previous window are evaluated together, so a slow write
    /// is counted for 5 to 10 seconds.
    private static let windowLength = Duration.seconds(5)

    /// The number of records that were submitted to the write-ahead log. `settled` is the number of those records that
    /// the log has completed.
    package private(set) var submitted: UInt64 = 0
    package private(set) var settled: UInt64 = 0
    private var batches: UInt64 = 0
    /// A histogram of the time taken to write and fsync each batch.
    private(set) var syncLatency = NamedHistogram("wal_sync_nanoseconds", bounds: Engine.latencyBounds)
    /// The time since which records have been pending without any progress, or `nil` if no record is pending.
    private var waitingSince: Instant?

    /// The time at which the write-ahead log last reported a full disk, or `nil` if the disk has space.
    private var diskFullAt: Instant?

    /// The number of writes that have filled new log files, and the time at which that number last changed.
    private var filling: (writes: UInt64, at: Instant)?
    private var window = Window()
    private var windowBefore = Window()
    private var windowStart: Instant

    /// Whether the members have been notified that the disk is stalled.
    var isStalled = false
    /// The time since which the disk has been too slow to host leaders, or `nil` if the disk is fast enough.
    package private(set) var slowSince: Instant?
    /// The longest time since `slowSince` during which no pending record became durable.
    private(set) var longestWait = Duration.zero
    /// Whether the engine has already asked the node to exit because the disk hangs.
    var hasGivenUp = false

    init(now: Instant) { windowStart = now }

    mutating func recordsSubmitted(_ count: Int, at now: Instant) {
        guard count > 0 else { return }
        submitted += UInt64(count)
        if waitingSince == nil { waitingSince = now }
    }

    /// Updates the measurements after the write-ahead log has completed records or changed its status.
    ///
    /// - Parameter limit: The duration above which a write is counted as slow.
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

    /// Restarts the timers after the process was suspended, because the time of the suspension says nothing about the
    /// disk.
    mutating func restart(at now: Instant) {
        if waitingSince != nil { waitingSince = now }
        if diskFullAt != nil { diskFullAt = now }
    }

    /// Returns how long records have been pending without any record becoming durable. A full disk is not considered
    /// stalled while the write-ahead log keeps reporting that the disk is full.
    func waited(until now: Instant) -> Duration {
        // While the disk is full, measure the wait only from when the write-ahead log's next report of the full disk is
        // due. Once the disk has space again, the log reports nothing until it has prepared its next file, which can
        // take a long time.
        guard let waitingSince else { return .zero }
        guard let diskFullAt else { return now - waitingSince }
        return max(.zero, now - max(diskFullAt, waitingSince) - Self.fullDiskInterval)
    }

    /// Records how many writes the preparation of log files has completed.
    mutating func noteFilling(writes: UInt64, at now: Instant) {
        if writes != filling?.writes ?? 0 { filling = (writes, now) }
    }

    /// Returns how long records have been pending without any progress of the disk. While the records wait for a new
    /// log file, each write to that file is progress.
    func hung(until now: Instant, waitsForFile: Bool) -> Duration {
        guard waitsForFile, let filling else { return waited(until: now) }
        return min(waited(until: now), now - filling.at)
    }

    /// The interval at which the write-ahead log checks whether the disk is still full.
    private static let fullDiskInterval = Duration.nanoseconds(Int64(WriteAheadLog.retryNanoseconds))

    /// The number of writes, and of slow writes, in the current and the previous measurement window.
    var recent: (writes: Int, slow: Int) {
        (window.writes + windowBefore.writes, window.slow + windowBefore.slow)
    }

    /// Whether more than 1% of the recent writes were slow. A single slow write is ignored.
    private var isSlow: Bool { recent.slow >= 2 && recent.slow * 100 > recent.writes }

    /// Re-evaluates whether the disk is too slow to host leaders.
    ///
    /// - Returns: `true` if the disk has become too slow, `false` if the disk has recovered, or `nil` if nothing has
    ///   changed.
    mutating func judge(at now: Instant, limit: Duration) -> Bool? {
        if now - windowStart >= Self.windowLength {
            // Discard both windows if two window lengths have passed since the current window began.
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
