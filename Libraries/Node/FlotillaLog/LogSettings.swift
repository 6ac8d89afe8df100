/// The settings that apply to all logs on a node. `KernelConfiguration` documents the setting of each name.
package struct LogSettings {
    package var flushBytes: Int
    package var logFilesBehind: Int
    package var extraLogFiles: Int
    package var serversPerExtraLogFile: Int
    package var carryBytes: Int
    package var carriedBytesPerFile: Int
    package var snapshotBytes: Int
    package var reclaimInterval: Duration
    package var logTailBytes: Int
    package var memoryTailBytes: Int
    package var incomingSnapshots: Int
    package var minorCompactions: Int

    package init(
        flushBytes: Int, logFilesBehind: Int, extraLogFiles: Int, serversPerExtraLogFile: Int, carryBytes: Int,
        carriedBytesPerFile: Int, snapshotBytes: Int, reclaimInterval: Duration, logTailBytes: Int,
        memoryTailBytes: Int, incomingSnapshots: Int, minorCompactions: Int
    ) {
        self.flushBytes = flushBytes
        self.logFilesBehind = logFilesBehind
        self.extraLogFiles = extraLogFiles
        self.serversPerExtraLogFile = serversPerExtraLogFile
        self.carryBytes = carryBytes
        self.carriedBytesPerFile = carriedBytesPerFile
        // The bounds prevent overflows in calculations.
        self.snapshotBytes = min(snapshotBytes, 1 << 60)
        self.logTailBytes = min(logTailBytes, 1 << 60)
        self.reclaimInterval = reclaimInterval
        self.memoryTailBytes = memoryTailBytes
        self.incomingSnapshots = incomingSnapshots
        self.minorCompactions = minorCompactions
    }
}
