import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage

/// Validates the kernel's settings. Command line options have the same or narrower limits, so these checks can fail
/// only in an application that embeds a node.
extension KernelConfiguration {
    /// Throws if a setting has a value that would make the node trap or be unusable. The write-ahead log and the
    /// segments validate their own settings.
    func validate() throws(StorageError) {
        try validateCounts()
        try validateTimes()
        for (pattern, settings) in clusters.sorted(by: { $0.key < $1.key }) {
            let name = "clusters[\"\(pattern)\"]"
            try Self.check("\(name).snapshotBytes", settings.snapshotBytes ?? 0)
            try Self.check("\(name).snapshotInterval", settings.snapshotInterval ?? 0)
            try Self.check("\(name).checkpointInterval", settings.checkpointInterval ?? 0)
            try Self.check("\(name).logTail", settings.logTail ?? 0)
        }
    }

    private func validateCounts() throws(StorageError) {
        try Self.check("raft.appendBytes", raft.appendBytes, atLeast: 1)
        try Self.check("raft.followerWindowBytes", raft.followerWindowBytes, atLeast: 1)
        try Self.check("raft.followerWindowEntries", raft.followerWindowEntries, atLeast: 1)
        try Self.check("applyBytesPerTurn", applyBytesPerTurn)
        guard (0...1_024).contains(machineThreads) else {
            throw Self.refusal("machineThreads is \(machineThreads)", "0 to 1024")
        }
        try Self.check("sessionsPerCluster", sessionsPerCluster)
        try Self.check("memoryMaxBytes", memoryMaxBytes ?? .max, atLeast: MemoryPlan.leastLimit)
        try Self.check("memoryTableBytes", memoryTableBytes, atLeast: 1)
        try Self.check("flushBytes", flushBytes)
        try Self.check("logFilesBehind", logFilesBehind)
        try Self.check("carryBytes", carryBytes)
        try Self.check("carriedBytesPerFile", carriedBytesPerFile)
        try Self.check("snapshotBytes", snapshotBytes)
        try Self.check("snapshotInterval", snapshotInterval)
        try Self.check("checkpointInterval", checkpointInterval)
        try Self.check("logTail", logTail)
        try Self.check("logTailBytes", logTailBytes)
        try Self.check("memoryTailBytes", memoryTailBytes)
        try Self.check("incomingSnapshots", incomingSnapshots, atLeast: 1)
        try Self.check("minorCompactions", minorCompactions)
        try Self.check("comparedEntries", comparedEntries)
        try Self.check("comparedStateInterval", comparedStateInterval)
        try Self.check("deletionsMax", deletionsMax, atLeast: 1)
        try Self.check("deletionsMin", deletionsMin)
        try Self.check("discardedDays", discardedDays)
    }

    /// Throws if a duration is out of range. The durations that are not checked here may be zero, and a negative value
    /// is treated as zero.
    private func validateTimes() throws(StorageError) {
        try Self.check("raft.electionTimeout", raft.electionTimeout)
        try Self.check("helloPatience", helloPatience)
        try Self.check("readPatience", readPatience)
        try Self.check("sessionLease", sessionLease)
        try Self.check("reclaimInterval", reclaimInterval)
        try Self.check("diskStallLimit", diskStallLimit)
        try Self.check("diskHangLimit", diskHangLimit)
        try Self.check("machineCallLimit", machineCallLimit)
        guard pingInterval > .zero, pingInterval < suspicionCeiling, pingInterval <= Self.day else {
            throw Self.refusal(
                "pingInterval is \(pingInterval)",
                "more than 0, less than suspicionCeiling (\(suspicionCeiling)) and at most a day")
        }
        guard redialDelay.lowerBound > .zero, redialDelay.lowerBound <= Self.day else {
            throw Self.refusal("redialDelay begins with \(redialDelay.lowerBound)", "more than 0 and at most a day")
        }
        if let replaceAfter, replaceAfter < .zero || replaceAfter > Self.day * 365 {
            throw Self.refusal("replaceAfter is \(replaceAfter)", "0 to 365 days, or nil for never")
        }
        if let rebuildAfter, rebuildAfter < .zero || rebuildAfter > Self.day * 365 {
            throw Self.refusal("rebuildAfter is \(rebuildAfter)", "0 to 365 days, or nil for never")
        }
    }

    private static let day = Duration.seconds(86_400)

    private static func check(_ name: String, _ value: Int, atLeast least: Int = 0) throws(StorageError) {
        guard value < least else { return }
        throw refusal("\(name) is \(value)", "at least \(least)")
    }

    private static func check(_ name: String, _ value: Duration) throws(StorageError) {
        guard value <= .zero else { return }
        throw refusal("\(name) is \(value)", "more than 0")
    }

    private static func refusal(_ found: String, _ allowed: String) -> StorageError {
        StorageError(.setting, "the setting kernel.\(found); it must be \(allowed)")
    }
}
