/// The settings of a node. The raw value is the key in the configuration file, from which the option and the
/// environment variable are derived: `data-dir`, `--data-dir` and `FLOTILLA_DATA_DIR`.
enum SettingKey: String, CaseIterable {
    case name
    case listen
    case advertise
    case zone
    case lead
    case dataDirectory = "data-dir"
    case certsDirectory = "certs-dir"
    case tls
    case accessFile = "access-file"
    case walDataDirectory = "wal-data-dir"
    case peers
    case segmentMaxEntries = "segment-max-entries"
    case segmentMaxBytes = "segment-max-bytes"
    case flushMinBytes = "flush-min-bytes"
    case snapshotIntervalBytes = "snapshot-interval-bytes"
    case snapshotIntervalEntries = "snapshot-interval-entries"
    case checkpointIntervalEntries = "checkpoint-interval-entries"
    case logTailEntries = "log-tail-entries"
    case majorCompactionInterval = "major-compaction-interval"
    case walMaxSize = "wal-max-size-bytes"
    case walMaxTotal = "wal-max-total-bytes"
    case walPreparedFiles = "wal-prepared-files"
    case walMaxFilesBehind = "wal-max-files-behind"
    case walSyncMethod = "wal-sync-method"
    case memoryMax = "memory-max-bytes"
    case memoryTableMax = "memory-table-max-bytes"
    case commandMax = "command-max-bytes"
    case electionTimeout = "election-timeout-ms"
    case sessionLease = "session-lease-seconds"
    case sessionsPerCluster = "sessions-per-cluster"
    case keepDiscardedDays = "keep-discarded-days"
    case rebuildAfter = "rebuild-after-seconds"
    case autoHeal = "auto-heal"
    case replaceAfter = "replace-after-seconds"
    case machineUpgrade = "machine-upgrade"
    case haltDiffering = "halt-differing"
    case diskStallLimit = "disk-stall-limit-seconds"
    case diskHangLimit = "disk-hang-limit-seconds"
    case clusterSettings = "cluster-settings"
    case logLevel = "log-level"
    case logFormat = "log-format"

    /// Whether the setting takes a list of values.
    var isList: Bool { self == .peers || self == .clusterSettings }
}

/// An error in the name or value of a node's setting.
struct SettingError: Error, CustomStringConvertible {
    /// The setting's name, as the user writes it.
    let key: String
    let reason: String
    var description: String { "\(key): \(reason)" }

    init(_ key: SettingKey, _ reason: String) {
        self.key = key.rawValue
        self.reason = reason
    }

    init(key: String, _ reason: String) {
        self.key = key
        self.reason = reason
    }
}
