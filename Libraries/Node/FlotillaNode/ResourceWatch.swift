import CFlotilla
import FlotillaConsensus
import FlotillaKernel
import FlotillaMemory
import FlotillaStorage
import FlotillaWire
import Logging
import NIOCore

/// Periodically measures a node's memory use and free disk space for its kernel, returns unused heap memory to the
/// system, and logs when the node rejects further growth of clusters.
///
/// This class is not thread-safe, and must be used only on the node's event loop.
final class ResourceWatch {
    /// The minimum interval between log messages about capacity. A node at its limit may run out of capacity and
    /// recover many times a minute.
    private static let logPause = Duration.seconds(30)

    /// The node's runtime, or `nil` once the node has stopped.
    private var runtime: NodeRuntime?
    private let directories: (data: String, log: String)
    private let limit: Int?
    /// The metrics that do not change while the node runs.
    private let constants: [NamedValue]
    private let threads: JobThreads
    private let loop: any EventLoop
    private let start = NodeRuntime.now
    /// Decides when to return unused heap memory to the system. `nil` if the node is embedded in an application, which
    /// owns the heap.
    private var trimmer: HeapTrimmer?
    private var next: Scheduled<Void>?
    private var last = (counted: 0, resident: 0)
    private var logged: (lack: String?, at: Instant)?

    init(
        of runtime: NodeRuntime, _ configuration: NodeConfiguration, _ storage: NodeStorage, _ threads: JobThreads,
        on loop: any EventLoop
    ) {
        self.runtime = runtime
        self.threads = threads
        self.loop = loop
        directories = (storage.directory.path, storage.settings.directory)
        limit = configuration.ownsProcess ? configuration.kernel.memoryMaxBytes : nil
        constants = [
            NamedValue(.maxConnections, UInt64(runtime.connectionLimit.mostWithClients)),
            NamedValue(.maxOperatorConnections, UInt64(runtime.connectionLimit.forOperators)),
            NamedValue("wal_max_bytes", storage.settings.maxTotalBytes),
            NamedValue("start_time_seconds", UInt64(clamping: flotilla_wall_nanoseconds()) / 1_000_000_000),
        ]
        trimmer = configuration.ownsProcess ? HeapTrimmer(limit: limit) : nil
        if let bytes = trimmer?.retainedBytes { flotilla_keep_freed_buffers(bytes) }
        // Recovered members start compacting before the first background measurement arrives, and a compaction must
        // know whether the disk is nearly full.
        runtime.kernel.engine.measured(SystemReading(disk: storage.disk?.reading))
        measure()
    }

    func stop() {
        runtime = nil
        next?.cancel()
    }

    private func measure(afterTrimming trims: Bool = false) {
        let bound = NIOLoopBound(self, eventLoop: loop)
        threads.runSoon { [directories, loop] in
            if trims { flotilla_trim_heap() }
            let use = ResourceUse.measure(dataDirectory: directories.data, logDirectory: directories.log)
            loop.execute { bound.value.handleMeasurement(use) }
        }
    }

    private func handleMeasurement(_ measured: ResourceUse) {
        guard let runtime else { return }
        let resident = trimmer == nil ? nil : measured.residentBytes.map { Int(clamping: $0) }
        let counted = runtime.kernel.engine.countedBytes
        if let resident, trimmer?.isDue(resident: resident, needed: counted, at: NodeRuntime.now - start) == true {
            return measure(afterTrimming: true)
        }
        var use = measured
        if let limit { use.memoryLimitBytes = min(use.memoryLimitBytes ?? .max, UInt64(limit)) }
        runtime.resourceValues = use.values + constants
        runtime.kernel.engine.measured(SystemReading(residentBytes: resident, disk: use.dataDisk?.reading))
        log(runtime.kernel.engine.capacityShortage, to: runtime.logger)
        let isChanging = abs(counted - last.counted) + abs((resident ?? 0) - last.resident) > 256 << 10
        last = (counted, resident ?? 0)
        next = loop.assumeIsolated().scheduleTask(in: .milliseconds(isChanging ? 100 : 1_000)) { self.measure() }
    }

    private func log(_ lack: String?, to logger: Logger) {
        let now = NodeRuntime.now
        guard lack != logged?.lack, logged.map({ now - $0.at >= Self.logPause }) ?? true else { return }
        logged = (lack, now)
        guard let lack else { return logger.notice("clusters have room to grow again") }
        logger.warning("large clusters have no room to grow: \(lack). Reads and deletes still work")
    }
}
