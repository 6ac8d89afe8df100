import CFlotilla
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import Synchronization

/// The storage of a node that is starting. Its directory is locked, and its log was read.
struct NodeStorage: Sendable {
    let directory: DataDirectory
    let files: AsyncFiles
    let settings: WALSettings
    let segmentLimits: SegmentLimits
    let mode: WALWriteMode
    /// Where the log continues.
    let start: WALStart
    let report: RecoveryReport
    /// The recovered servers. The kernel takes them.
    let recovered: OneTimeBox<RecoveredNode>
    /// Records which entries are being applied. The kernel takes it.
    let applyMark: OneTimeBox<ApplyMark>
    /// Writes `applyMark` to its file; `nil` if there can't be one.
    private let applyMarkThread: ApplyMarkThread?

    /// Unlocks the directory, so that another node can open it. Call it when nothing is applied any more.
    func unlock(_ timeout: DiskTimeout) async throws(StorageError) {
        if let applyMarkThread {
            // The thread writes one page at most, so it has no progress to show.
            try await timeout.run(on: "data directory \(directory.path)", { applyMarkThread.stop() }, progress: { 0 })
        }
        try await directory.close(files)
    }

    /// Locks the directory and reads the log. Blocks on files, so it must run on a thread of its own.
    ///
    /// - Parameters:
    ///   - progress: called once a second during recovery.
    ///   - applyMarkFailed: called once, perhaps much later, if the file of the apply mark can't be written.
    static func open(
        _ configuration: NodeConfiguration, progress: @escaping @Sendable (RecoveryProgress) -> Void,
        applyMarkFailed: @escaping @Sendable (any Error) -> Void
    ) async throws -> NodeStorage {
        try configuration.kernel.validate()
        let files = AsyncFiles()
        let limits = configuration.segmentLimits
        try limits.validate()
        for settings in configuration.kernel.clusters.values { try configuration.segmentLimits(settings).validate() }
        var generator = SystemRandomNumberGenerator()
        let directory = try await DataDirectory.open(
            path: configuration.dataDirectory, walPath: configuration.walDirectory, name: configuration.name,
            newNodeID: .random(using: &generator), files: files)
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
            let (applyMark, applyMarkThread, damage) = try openApplyMark(
                in: directory.path, atTraps: configuration.handlesTraps, applyMarkFailed: applyMarkFailed)
            if let damage { report.harmless.append(damage) }
            return NodeStorage(
                directory: directory, files: files, settings: settings, segmentLimits: limits, mode: mode, start: start,
                report: report, recovered: OneTimeBox(recovered), applyMark: OneTimeBox(applyMark),
                applyMarkThread: applyMarkThread)
        } catch {
            // The error above is the one to report. If the process ends, that unlocks the directory too.
            try? await directory.close(files)
            throw error
        }
    }

    /// Reads which entries were being applied when the node ended. Without the file the node still works: it only helps
    /// with state machines that trap.
    private static func openApplyMark(
        in directory: String, atTraps: Bool, applyMarkFailed: @escaping @Sendable (any Error) -> Void
    ) throws(StorageError) -> (ApplyMark, ApplyMarkThread?, Damage?) {
        do throws(StorageError) {
            let (mark, file, damage) = try ApplyMark.open(in: directory)
            return (mark, ApplyMarkThread(file, atTraps: atTraps, failed: applyMarkFailed), damage)
        } catch {
            guard error.code == .fileSystem else { throw error }
            applyMarkFailed(error)
            return (ApplyMark(), nil, nil)
        }
    }
}
