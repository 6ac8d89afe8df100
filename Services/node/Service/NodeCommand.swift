import ArgumentParser
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaServing
import FlotillaStorage
import FlotillaText
import FlotillaWire
import Foundation
import Logging
import ServiceLifecycle

/// The command line of `flotilla-node`.
package struct NodeCommand: AsyncParsableCommand {
    /// What `--help` says.
    package static let configuration = CommandConfiguration(
        commandName: "flotilla-node",
        abstract: "Hosts Raft servers of any number of clusters.",
        discussion: """
            Every flag has an environment variable (FLOTILLA_ and its name in capitals, - as _; FLOTILLA_PEERS takes a \
            list) and a key of the same name in the file that --config names (YAML or JSON; peers is a list). A flag \
            goes before the environment, the environment before the file.
            """,
        version: "\(Release.current)")

    @Option(help: "The node's name; its data directory belongs to it for good.") var name: String?
    @Option(help: "HOST:PORT to listen on; port 0 lets the system choose.") var listen: String?
    @Option(help: "HOST:PORT where others reach the node, if that is another.") var advertise: String?
    @Option(help: "The zone that the node is in, such as a rack; new clusters are spread over zones.") var zone: String?
    @Option(help: "normal or last-resort: whether the node leads only where no other can (default normal).")
    var lead: String?
    @Option(help: "Where the node's certificate is (see 'flotilla certs'); without it connections are not encrypted.")
    var certsDir: String?
    @Option(
        help: "off, accept or require: whether connections may or must be encrypted (default require with --certs-dir)."
    )
    var tls: String?
    @Option(help: "A file that says what clients may do; without it each certificate gives every right.")
    var accessFile: String?
    @Option(help: "Where the node keeps its data.") var dataDir: String?
    @Option(help: "Where the write-ahead log is, if not inside the data directory.") var walDataDir: String?
    @Option(name: .customLong("peer"), help: "NAME=HOST:PORT of another node; may be repeated.")
    var peers: [String] = []
    @Option(help: "Entries in a segment (default 32768).") var segmentMaxEntries: String?
    @Option(help: "Bytes of entries in a segment (default 67108864).") var segmentMaxBytes: String?
    @Option(help: "A server with so much in memory goes into a segment when a log file is full (default 1048576).")
    var flushMinBytes: String?
    @Option(help: "Bytes of entries that are applied from one snapshot to the next (default 67108864).")
    var snapshotIntervalBytes: String?
    @Option(help: "Entries from one snapshot that the machine asks for to the next (default 4096).")
    var snapshotIntervalEntries: String?
    @Option(help: "Entries from one checkpoint that the machine asks for to the next (default 16384).")
    var checkpointIntervalEntries: String?
    @Option(help: "Entries before a snapshot that are kept for followers just behind (default 8192).")
    var logTailEntries: String?
    @Option(help: "Snapshots from one rewriting of thin segments to the next (default 4).")
    var majorCompactionInterval: String?
    @Option(help: "Length of a write-ahead log file (default 67108864).") var walMaxSizeBytes: String?
    @Option(help: "All write-ahead log files together; above it commands are refused (default 8589934592).")
    var walMaxTotalBytes: String?
    @Option(help: "Write-ahead log files made ready ahead (default 2).") var walPreparedFiles: String?
    @Option(help: "Full write-ahead log files that may wait for servers with little in them (default 4 to 12).")
    var walMaxFilesBehind: String?
    @Option(help: "true or false, without effect: entries are always verified.") var walComputeChecksums: String?
    @Option(help: "auto, datasync, sync or o_sync (default auto).") var walSyncMethod: String?
    @Option(help: "default or o_sync: the old name of --wal-sync-method.") var walWriteStrategy: String?
    @Option(
        help: "The memory that the node may use. Half is for data; above that, growth is refused (default: no limit).")
    var memoryMaxBytes: String?
    @Option(help: "Entries in memory; above it commands are refused (default 1073741824, or an eighth of the memory).")
    var memoryTableMaxBytes: String?
    @Option(help: "Longest command (default 8388608, at most 16777216).") var commandMaxBytes: String?
    @Option(
        help:
            "Milliseconds of silence after which a leader is replaced; scales all timeouts between nodes (default 500)."
    )
    var electionTimeoutMs: String?
    @Option(help: "Seconds without a sign of its client after which a session ends (default 60).")
    var sessionLeaseSeconds: String?
    @Option(help: "Client sessions that a cluster may have (default 10000).") var sessionsPerCluster: String?
    @Option(help: "Days for which the data of deleted servers is kept where there is room; 0 for none (default 7).")
    var keepDiscardedDays: String?
    @Option(
        help:
            "Seconds after which the members of a node with an empty data directory are replaced; 0 for never (default 600)."
    )
    var rebuildAfterSeconds: String?
    @Option(help: "true or false: whether members and leaders move by themselves (default true).")
    var autoHeal: String?
    @Option(help: "Seconds after which managed clusters move away from a silent node; 0 for never (default 1800).")
    var replaceAfterSeconds: String?
    @Option(help: "all, quorum or manual: when clusters run newer versions of their machines (default all).")
    var machineUpgrade: String?
    @Option(
        help: "shipped, all or none: whose members halt when a majority has come to other results (default shipped).")
    var haltDiffering: String?
    @Option(help: "Seconds without a durable write after which leaders hand over (default 1).")
    var diskStallLimitSeconds: String?
    @Option(help: "Seconds without a durable write after which the node ends (default 10).")
    var diskHangLimitSeconds: String?
    @Option(
        name: .customLong("cluster-setting"),
        help: "NAME:SETTING=VALUE for the clusters of that name, or that begin so with a * after it; may be repeated.")
    var clusterSettings: [String] = []
    @Option(help: "trace, debug, info, notice, warning, error or critical (default info).") var logLevel: String?
    @Option(help: "text or json (default text).") var logFormat: String?
    @Option(help: "A YAML or JSON file with any of these settings.") var config: String?

    /// For the argument parser.
    package init() {}

    private var flags: [SettingKey: String] {
        let given: [(SettingKey, String?)] = [
            (.name, name), (.listen, listen), (.advertise, advertise), (.zone, zone), (.lead, lead),
            (.dataDirectory, dataDir),
            (.certsDirectory, certsDir), (.tls, tls), (.accessFile, accessFile),
            (.walDataDirectory, walDataDir), (.peers, peers.isEmpty ? nil : peers.joined(separator: ",")),
            (.segmentMaxEntries, segmentMaxEntries), (.segmentMaxBytes, segmentMaxBytes),
            (.flushMinBytes, flushMinBytes), (.snapshotIntervalBytes, snapshotIntervalBytes),
            (.snapshotIntervalEntries, snapshotIntervalEntries),
            (.checkpointIntervalEntries, checkpointIntervalEntries), (.logTailEntries, logTailEntries),
            (.majorCompactionInterval, majorCompactionInterval), (.walMaxSize, walMaxSizeBytes),
            (.walMaxTotal, walMaxTotalBytes), (.walPreparedFiles, walPreparedFiles),
            (.walMaxFilesBehind, walMaxFilesBehind),
            (.walComputeChecksums, walComputeChecksums), (.walSyncMethod, walSyncMethod),
            (.walWriteStrategy, walWriteStrategy), (.memoryMax, memoryMaxBytes), (.memoryTableMax, memoryTableMaxBytes),
            (.commandMax, commandMaxBytes), (.electionTimeout, electionTimeoutMs), (.sessionLease, sessionLeaseSeconds),
            (.sessionsPerCluster, sessionsPerCluster), (.keepDiscardedDays, keepDiscardedDays),
            (.rebuildAfter, rebuildAfterSeconds), (.autoHeal, autoHeal), (.replaceAfter, replaceAfterSeconds),
            (.machineUpgrade, machineUpgrade),
            (.haltDiffering, haltDiffering),
            (.diskStallLimit, diskStallLimitSeconds),
            (.diskHangLimit, diskHangLimitSeconds),
            (.clusterSettings, clusterSettings.isEmpty ? nil : clusterSettings.joined(separator: ",")),
            (.logLevel, logLevel), (.logFormat, logFormat),
        ]
        return Dictionary(uniqueKeysWithValues: given.compactMap { key, value in value.map { (key, $0) } })
    }

    /// Runs the node until it is told to stop. Whatever keeps it from running is one line on standard error.
    package func run() async throws {
        var input = ServiceInput(of: .node, repeatable: ["--peer", "--cluster-setting"])
        do {
            try input.checkEncoding()
            let environment = ProcessInfo.processInfo.environment
            let layers = try SettingLayers(
                flags: flags, environment: environment, file: config ?? environment["FLOTILLA_CONFIG"])
            let settings = try NodeSettings(layers)
            let logger = Logger(label: "flotilla.\(settings.node.name)") { label in
                LineLogHandler(logLevel: settings.logLevel, format: settings.logFormat, label: label)
            }
            input.notes += try NodeSettings.notes(on: layers)
            input.logNotes(to: logger)
            try await run(settings, logger)
        } catch {
            input.report(error)
            let isUsage =
                error is SettingError || error is TypedText.Mistake || (error as? StorageError)?.code == .setting
            throw ExitCode(isUsage ? 2 : 1)
        }
    }

    private func run(_ settings: NodeSettings, _ logger: Logger) async throws {
        FlotillaNode.raiseOpenFilesLimit()
        let manager = ServiceManager(logger: logger)
        let readiness = Readiness(of: "\(settings.node.name)", under: manager)
        let listens = readiness.addListener()
        let node = FlotillaNode(
            configuration: settings.node, machines: .shipped, logger: logger, onReady: { listens(["\($0)"]) })
        manager.tellStatus("Recovering from \(settings.node.dataDirectory)")
        try await ServiceProgram.group(of: [node, readiness], under: manager, logger: logger).run()
    }
}
