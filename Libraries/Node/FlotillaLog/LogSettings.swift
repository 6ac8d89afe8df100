/// The settings that apply to all Raft logs on a node. Each is documented at the `KernelConfiguration` property of the
/// same name.
package struct LogSettings {
    var flushBytes: Int
    var logFilesBehind: Int
    var extraLogFiles: Int
    var serversPerExtraLogFile: Int
    var carryBytes: Int
    var carriedBytesPerFile: Int
    var snapshotBytes: Int
    var reclaimInterval: Duration
    var logTailBytes: Int
    var memoryTailBytes: Int
    var incomingSnapshots: Int
    var minorCompactions: Int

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
        // Cap both sizes, so that later calculations cannot overflow.
        self.snapshotBytes = min(snapshotBytes, 1 << 60)
        self.logTailBytes = min(logTailBytes, 1 << 60)
        self.reclaimInterval = reclaimInterval
        self.memoryTailBytes = memoryTailBytes
        self.incomingSnapshots = incomingSnapshots
        self.minorCompactions = minorCompactions
    }
}
