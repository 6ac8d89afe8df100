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
    /// The command's name, version and help text.
    package static let configuration = CommandConfiguration(
        commandName: "flotilla-node",
        abstract: "Runs a node, which hosts members of any number of Raft clusters.",
        discussion: """
            You can also set every option with an environment variable (FLOTILLA_ followed by the option's name in \
            upper case, as in FLOTILLA_DATA_DIR), or with a key of the same name in the YAML or JSON file given by \
            --config. For --peer, use FLOTILLA_PEERS or the key peers, and for --cluster-setting, use \
            FLOTILLA_CLUSTER_SETTINGS or the key cluster-settings; these take lists. Options override the environment, \
            and the environment overrides the file.
            """,
        version: Release.currentVersion)

    @Option(help: "The node's name, which is recorded in the data directory and can't be changed.") var name: String?
    @Option(help: "The HOST:PORT to listen on. With port 0, the system chooses a free port.") var listen: String?
    @Option(help: "The HOST:PORT that other nodes and clients connect to, if it differs from --listen.")
    var advertise: String?
    @Option(help: "The node's failure zone, such as a rack. The members of a new cluster are spread across zones.")
    var zone: String?
    @Option(
        help: """
            normal or last-resort. With last-resort, a member on this node is the leader only while no other member \
            can be (default normal).
            """)
    var lead: String?
    @Option(
        help: """
            The directory with the node's certificate (see 'flotilla certs'). Without this option, connections are not \
            encrypted, and the node needs a loopback address or --tls off.
            """)
    var certsDir: String?
    @Option(
        help: "off, accept or require: whether connections may or must be encrypted (default require with --certs-dir)."
    )
    var tls: String?
    @Option(help: "A file with each client's permissions. Without this option, every certificate has all permissions.")
    var accessFile: String?
    @Option(help: "The data directory.") var dataDir: String?
    @Option(help: "The directory for the write-ahead log (default: wal in the data directory).") var walDataDir: String?
    @Option(name: .customLong("peer"), help: "NAME=HOST:PORT of another node; may be repeated.")
    var peers: [String] = []
    @Option(help: "The maximum number of Raft log entries in a segment file (default 32768).")
    var segmentMaxEntries: String?
    @Option(help: "The maximum total size of the entries in a segment file (default 67108864).")
    var segmentMaxBytes: String?
    @Option(
        help: """
            When a write-ahead log file is full, members with at least this many bytes of entries in memory flush them \
            to segment files (default 1048576).
            """)
    var flushMinBytes: String?
    @Option(help: "Bytes of entries to apply between automatic snapshots (default 67108864).")
    var snapshotIntervalBytes: String?
    @Option(help: "The minimum number of entries between snapshots that a state machine requests (default 4096).")
    var snapshotIntervalEntries: String?
    @Option(help: "The minimum number of entries between checkpoints that a state machine requests (default 16384).")
    var checkpointIntervalEntries: String?
    @Option(help: "The number of entries to keep before a snapshot for slightly lagging followers (default 8192).")
    var logTailEntries: String?
    @Option(help: "The maximum number of snapshots between compactions of mostly obsolete segment files (default 4).")
    var majorCompactionInterval: String?
    @Option(help: "The size of each write-ahead log file (default 67108864).") var walMaxSizeBytes: String?
    @Option(
        help: """
            The maximum total size of the write-ahead log. At the limit, commands are rejected (default 8589934592).
            """)
    var walMaxTotalBytes: String?
    @Option(help: "The number of write-ahead log files to create in advance (default 2).") var walPreparedFiles: String?
    @Option(
        help: """
            The number of full write-ahead log files to keep before members with few entries are flushed to segment \
            files (default 4 to 12).
            """)
    var walMaxFilesBehind: String?
    @Option(help: "How the write-ahead log is synced to disk: auto, datasync, sync or o_sync (default auto).")
    var walSyncMethod: String?
    @Option(
        help: """
            The node's memory limit. Half is for state machine data; when that half is used up, commands that add data \
            are rejected (default: no limit).
            """)
    var memoryMaxBytes: String?
    @Option(
        help: """
            The memory limit for Raft log entries. At the limit, commands are rejected (default 1073741824, or one \
            eighth of --memory-max-bytes if that is less).
            """)
    var memoryTableMaxBytes: String?
    @Option(help: "The maximum size of a command (default 8388608, at most 16777216).") var commandMaxBytes: String?
    @Option(
        help:
            """
            Milliseconds for which a leader may be unreachable before it is replaced. The other timeouts between nodes \
            scale with this value (default 500).
            """
    )
    var electionTimeoutMs: String?
    @Option(help: "Seconds without a keep-alive from the client after which a session expires (default 60).")
    var sessionLeaseSeconds: String?
    @Option(help: "The maximum number of client sessions per cluster (default 10000).") var sessionsPerCluster: String?
    @Option(help: "Days to keep the data of deleted members, if disk space allows; 0 keeps nothing (default 7).")
    var keepDiscardedDays: String?
    @Option(
        help:
            """
            Seconds to wait before replacing the members of a node that has returned with an empty data directory; 0 \
            means never (default 600).
            """
    )
    var rebuildAfterSeconds: String?
    @Option(help: "true or false: whether members and leadership are moved automatically (default true).")
    var autoHeal: String?
    @Option(
        help: """
            Seconds for which a node may be unreachable before its members of managed clusters are replaced on other \
            nodes; 0 means never (default 1800).
            """)
    var replaceAfterSeconds: String?
    @Option(
        help: """
            When a cluster switches to a newer state machine version: all (once all members have it), quorum (once the \
            leader has it) or manual (on 'flotilla upgrade finish') (default all).
            """)
    var machineUpgrade: String?
    @Option(
        help: """
            Which members halt (stop applying commands) when their results diverge from the majority: all (the default), \
            shipped (those with a built-in state machine) or none.
            """)
    var haltDiffering: String?
    @Option(help: "Seconds for which disk writes may stall before leadership moves to other nodes (default 1).")
    var diskStallLimitSeconds: String?
    @Option(help: "Seconds for which disk writes may stall before the node exits (default 10).")
    var diskHangLimitSeconds: String?
    @Option(
        name: .customLong("cluster-setting"),
        help: """
            NAME:SETTING=VALUE overrides a setting for the cluster NAME. A * at the end of NAME matches any \
            characters. May be repeated.
            """)
    var clusterSettings: [String] = []
    @Option(help: "The log level: trace, debug, info, notice, warning, error or critical (default info).")
    var logLevel: String?
    @Option(help: "The log format: text or json (default text).") var logFormat: String?
    @Option(help: "A YAML or JSON file with any of these settings.") var config: String?

    /// Creates the command with no options set. Required by the argument parser.
    package init() {}

    private var flags: [SettingKey: String] {
        let given: [(SettingKey, String?)] = [
            (.name, name), (.listen, listen), (.advertise, advertise), (.zone, zone), (.lead, lead),
            (.dataDirectory, dataDir),
            (.certsDirectory, certsDir), (.tls, tls), (.accessFile, accessFile),
            (.walDataDirectory, walDataDir), (.peers, peers.joinedList),
            (.segmentMaxEntries, segmentMaxEntries), (.segmentMaxBytes, segmentMaxBytes),
            (.flushMinBytes, flushMinBytes), (.snapshotIntervalBytes, snapshotIntervalBytes),
            (.snapshotIntervalEntries, snapshotIntervalEntries),
            (.checkpointIntervalEntries, checkpointIntervalEntries), (.logTailEntries, logTailEntries),
            (.majorCompactionInterval, majorCompactionInterval), (.walMaxSize, walMaxSizeBytes),
            (.walMaxTotal, walMaxTotalBytes), (.walPreparedFiles, walPreparedFiles),
            (.walMaxFilesBehind, walMaxFilesBehind),
            (.walSyncMethod, walSyncMethod),
            (.memoryMax, memoryMaxBytes), (.memoryTableMax, memoryTableMaxBytes),
            (.commandMax, commandMaxBytes), (.electionTimeout, electionTimeoutMs), (.sessionLease, sessionLeaseSeconds),
            (.sessionsPerCluster, sessionsPerCluster), (.keepDiscardedDays, keepDiscardedDays),
            (.rebuildAfter, rebuildAfterSeconds), (.autoHeal, autoHeal), (.replaceAfter, replaceAfterSeconds),
            (.machineUpgrade, machineUpgrade),
            (.haltDiffering, haltDiffering),
            (.diskStallLimit, diskStallLimitSeconds),
            (.diskHangLimit, diskHangLimitSeconds),
            (.clusterSettings, clusterSettings.joinedList),
            (.logLevel, logLevel), (.logFormat, logFormat),
        ]
        return Dictionary(uniqueKeysWithValues: given.compactMap { key, value in value.map { (key, $0) } })
    }

    /// Runs the node until it receives SIGTERM or SIGINT. A fatal error is printed as one line on standard error.
    package func run() async throws {
        var input = ServiceInput(of: .node, repeatable: ["--peer", "--cluster-setting"])
        let environment = ProcessInfo.processInfo.environment
        // The configuration file may choose the format too, but reading the file can fail.
        input.logFormat = LogFormat(rawValue: logFormat ?? environment["FLOTILLA_LOG_FORMAT"] ?? "") ?? .text
        do {
            try input.check()
            let layers = try SettingLayers(
                flags: flags, environment: environment, file: config ?? environment["FLOTILLA_CONFIG"])
            input.logFormat = LogFormat(rawValue: layers.text(.logFormat) ?? "") ?? .text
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
