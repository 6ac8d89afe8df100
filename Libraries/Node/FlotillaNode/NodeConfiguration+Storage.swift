import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

extension NodeConfiguration {
    /// The settings of the write-ahead log in a directory.
    func walSettings(in directory: String) -> WALSettings {
        var settings = WALSettings(directory: directory)
        settings.fileBytes = UInt64(clamping: walFileBytes)
        settings.maxTotalBytes = UInt64(clamping: walTotalBytes)
        settings.preparedFiles = walPreparedFiles
        settings.filesBehind = kernel.logFilesBehind
        settings.diskBytes = ResourceUse.disk(of: directory)?.bytes
        settings.recoveryBytes = kernel.memoryTableBytes
        settings.syncMethod = walSyncMethod
        settings.commandBytes = kernel.commandBytes
        return settings
    }

    /// The largest segment size, unless a cluster has its own.
    var segmentLimits: SegmentLimits { segmentLimits(ClusterSettings()) }

    /// The largest segment size for clusters with these settings.
    func segmentLimits(_ settings: ClusterSettings) -> SegmentLimits {
        SegmentLimits(
            maxBytes: settings.segmentMaxBytes ?? segmentMaxBytes,
            maxEntries: settings.segmentMaxEntries ?? segmentMaxEntries)
    }

    /// The kernel's configuration, with the fields that overviews show.
    func kernelConfiguration(for log: WALSettings) -> KernelConfiguration {
        var kernel = kernel
        // The receiver refuses longer frames. The difference leaves room for the fields around the entries.
        kernel.raft.appendBytes = min(kernel.raft.appendBytes, Limits.frameBytes - 4_096)
        kernel.dataDirectory = dataDirectory
        kernel.logFileBytes = walFileBytes
        if !kernel.isLogFilesBehindSet {
            let filesBehind = min(kernel.logFilesBehind, log.maxOptionalFiles)
            let extraFiles = min(kernel.extraLogFiles, log.maxOptionalFiles - filesBehind)
            kernel.logFilesBehind = filesBehind
            kernel.extraLogFiles = extraFiles
        }
        kernel.segmentMaxBytes = segmentMaxBytes
        kernel.segmentMaxEntries = segmentMaxEntries
        // No fleet knows a port that the system has just chosen.
        if reservedPort != nil || listen.port == 0 && advertise == nil { kernel.awaitsFleet = false }
        return kernel
    }
}
