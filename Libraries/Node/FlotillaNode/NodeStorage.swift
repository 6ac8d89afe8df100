import CFlotilla
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import Synchronization

/// The storage of a starting node, after its data directory has been locked and its write-ahead log has been recovered.
struct NodeStorage: Sendable {
    let directory: DataDirectory
    let files: AsyncFiles
    /// The pace at which `files` fills new write-ahead log files.
    let zeroFillPace: ZeroFillPace
    let settings: WALSettings
    let segmentLimits: SegmentLimits
    let mode: WALWriteMode
    /// The position at which writing to the write-ahead log resumes.
    let start: WALStart
    let report: RecoveryReport
    /// The size and the free space of the data directory's disk after recovery, or `nil` if they are unknown.
    let disk: ResourceUse.Disk?
    /// The recovered members. The kernel takes the value out of the box when the kernel is created.
    let recovered: OneTimeBox<RecoveredNode>
    /// The record of which log entries are being applied, which identifies a command that crashes the node. The kernel
    /// takes the `ApplyMark` out of the box when the kernel is created.
    let applyMark: OneTimeBox<ApplyMark>
    let gate: MachineGate
    /// The thread that writes `applyMark` to its file, or `nil` if the file could not be opened.
    private let applyMarkThread: ApplyMarkThread?

    /// Unlocks the data directory, so that another node can open it. Call this method only after the node has stopped
    /// applying entries.
    func unlock(_ timeout: DiskTimeout) async throws(StorageError) {
        if let applyMarkThread {
            // Pass a progress counter that never changes, so that the timeout applies to the whole call. That is
            // sufficient, because the thread writes at most one page before it stops.
            try await timeout.run(on: "data directory \(directory.path)", { applyMarkThread.stop() }, progress: { 0 })
        }
        let thread = BackgroundThread(name: "flotilla-mark")
        // Ignore a failure, after which the directories are in the same state as after a crash.
        Task(executorPreference: thread.executor) { try? await directory.recordShutdown(files) }
        try await timeout.run(on: "data directory \(directory.path)", { thread.stop() }, progress: { files.progress })
        try await directory.close(files)
    }

    /// Locks the data directory and recovers the write-ahead log. This method performs blocking file operations, so it
    /// must run on a dedicated thread.
    ///
    /// - Parameters:
    ///   - progress: Called once a second during recovery.
    ///   - applyMarkFailed: Called once, possibly long after this method returns, if the file of the `ApplyMark` cannot
    ///     be written.
    ///   - restrictingFailed: Called if other users' access to existing files cannot be removed, for example because
    ///     the file system has no permissions.
    static func open(
        _ configuration: NodeConfiguration, progress: @escaping @Sendable (RecoveryProgress) -> Void,
        applyMarkFailed: @escaping @Sendable (any Error) -> Void, restrictingFailed: (FileSystemError) -> Void
    ) async throws -> NodeStorage {
        try configuration.kernel.validate()
        let zeroFillPace = ZeroFillPace()
        let files = AsyncFiles(zeroFillPace: zeroFillPace)
        let limits = configuration.segmentLimits
        try limits.validate()
        for settings in configuration.kernel.clusters.values { try configuration.segmentLimits(settings).validate() }
        var generator = SystemRandomNumberGenerator()
        let directory = try await DataDirectory.open(
            path: configuration.dataDirectory, walPath: configuration.walDirectory, name: configuration.name,
            newNodeID: .random(using: &generator), files: files)
        do { try await directory.restrictAccess(files) } catch { restrictingFailed(error) }
        do {
            let settings = configuration.walSettings(in: directory.walPath)
            let began = flotilla_monotonic_nanoseconds()
            let mode = try await settings.resolveWriteMode(files)
            let told = Mutex(began)
            let recovered = try await Recovery.run(
                settings: settings, nodeID: directory.nodeID, dataDirectory: directory.path, files: files
            ) { now in
                let time = flotilla_monotonic_nanoseconds()
                let isDue = told.withLock { last in
                    guard time - last >= 1_000_000_000 else { return false }
                    last = time
                    return true
                }
                if isDue { progress(now) }
            }
            var report = recovered.report
            report.nanoseconds = flotilla_monotonic_nanoseconds() - began
            let start = recovered.start
            let (applyMark, applyMarkThread, corruption) = try openApplyMark(
                in: directory.path, atTraps: configuration.handlesTraps, applyMarkFailed: applyMarkFailed)
            let gate = applyMark.gate
            if let corruption { report.harmless.append(corruption) }
            return NodeStorage(
                directory: directory, files: files, zeroFillPace: zeroFillPace, settings: settings,
                segmentLimits: limits, mode: mode, start: start, report: report,
                disk: ResourceUse.disk(of: directory.path), recovered: OneTimeBox(recovered),
                applyMark: OneTimeBox(applyMark), gate: gate, applyMarkThread: applyMarkThread)
        } catch {
            // Ignore an error from closing, so that the original error is reported. The directory is also unlocked when
            // the process exits.
            try? await directory.close(files)
            throw error
        }
    }

    /// Opens the file that records which entries were being applied when the node last exited. A file system error is
    /// not fatal, because the file is needed only to identify commands that make a state machine trap.
    private static func openApplyMark(
        in directory: String, atTraps: Bool, applyMarkFailed: @escaping @Sendable (any Error) -> Void
    ) throws(StorageError) -> (ApplyMark, ApplyMarkThread?, Corruption?) {
        do throws(StorageError) {
            let (mark, file, corruption) = try ApplyMark.open(in: directory)
            return (mark, ApplyMarkThread(file, gate: mark.gate, atTraps: atTraps, failed: applyMarkFailed), corruption)
        } catch {
            guard error.code == .fileSystem else { throw error }
            applyMarkFailed(error)
            return (ApplyMark(), nil, nil)
        }
    }
}
