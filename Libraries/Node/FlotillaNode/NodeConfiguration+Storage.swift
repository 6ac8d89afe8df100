import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

extension NodeConfiguration {
    /// Returns the settings for a write-ahead log that is stored in `directory`.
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

    /// The default size limits of a segment, which apply unless a cluster's settings override them.
    var segmentLimits: SegmentLimits { segmentLimits(ClusterSettings()) }

    /// Returns the size limits of a segment for clusters with the given settings.
    func segmentLimits(_ settings: ClusterSettings) -> SegmentLimits {
        SegmentLimits(
            maxBytes: settings.segmentMaxBytes ?? segmentMaxBytes,
            maxEntries: settings.segmentMaxEntries ?? segmentMaxEntries)
    }

    /// Returns the kernel's configuration, adjusted to the node's other settings and completed with the storage
    /// settings that the node's overview reports.
    func kernelConfiguration(for log: WALSettings) -> KernelConfiguration {
        var kernel = kernel
        // Keep each message within the maximum frame size that receivers accept. The 4 KiB margin is for the message's
        // other fields.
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
        // Do not wait for an existing fleet to connect if the system has just chosen the port, because no fleet can
        // know that port.
        if reservedPort != nil || listen.port == 0 && advertise == nil { kernel.awaitsFleet = false }
        return kernel
    }
}
