import Foundation
import GRDB
import Synchronization

/// The counters and gauges behind the archiver's metrics. Counters start at zero when the process starts.
final class ArchiverCounters: Sendable {
    struct Values: Sendable {
        /// The clusters that are currently being archived.
        var clusters: [FollowedCluster] = []
        /// The number of clusters that are listed in the `clusters` setting but are not running.
        var missingClusters = 0
        var silentNodes = 0
        var snapshots: UInt64 = 0
        var failures: UInt64 = 0
        /// The number of failures that were caused by a full disk.
        var diskFull: UInt64 = 0
        var logEntries: UInt64 = 0
        var gaps: UInt64 = 0
        /// How often the size limit has removed history from the restore window.
        var shortenings: UInt64 = 0
        /// The number of off-site copies that the copy command has uploaded.
        var copies: UInt64 = 0
        /// The time since which the oldest pending off-site copy has been due; `nil` if no copy is pending.
        var copyWaitsSince: Date?
        /// When the archiver last processed the nodes' cluster lists, in seconds since 1970.
        var lastPass: Double = 0
    }

    private let values = Mutex(Values())

    /// A consistent copy of the current values.
    var now: Values { values.withLock { $0 } }

    /// Modifies the values under the lock.
    func update(_ body: (inout Values) -> Void) { values.withLock { body(&$0) } }

    /// Counts a failure.
    func noteFailure(_ error: any Error) {
        let isFull = (error as? ArchiveError)?.code == .full || (error as? DatabaseError)?.resultCode == .SQLITE_FULL
        update {
            $0.failures += 1
            if isFull { $0.diskFull += 1 }
        }
    }
}
