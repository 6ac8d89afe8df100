import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaServing
import FlotillaText
import FlotillaWire
import Foundation
import Hummingbird
import Logging
import ServiceLifecycle

struct RunCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Archives clusters continuously until it is stopped.")

    @Option(help: "The nodes to connect to, separated by commas (default 127.0.0.1:7401).") var endpoints: [String] = []
    @Option(
        help: "The directory with the certificate for connecting to nodes and serving HTTPS (see 'flotilla certs').")
    var certsDir: String?
    @Option(help: ArgumentHelp("The archive file, which is created if it is missing.", valueName: "file"))
    var database: String?
    @Option(help: "The clusters to archive, separated by commas (default all).") var clusters: [String] = []
    @Option(
        help: """
            Seconds between checks of whether a cluster needs a new snapshot, and between copies of a changing cluster \
            made with --copy-command (default 300).
            """)
    var checkInterval: String?
    @Option(help: "Seconds between snapshots of a cluster, however little it has changed. Replaces --check-interval.")
    var interval: String?
    @Option(
        help: """
            The number of snapshots to keep for each cluster, at least one interval apart (default: 10, and the history \
            of the last day as far as it fits into half of the available disk space).
            """)
    var keep: String?
    @Option(help: "The number of days of history to keep (default 1). With --keep, the maximum.") var keepDays: String?
    @Option(help: "The zlib compression level, from 1 (fastest) to 9 (smallest) (default 3).") var level: String?
    @Flag(help: "Archive only snapshots, without the Raft log between them.") var snapshotsOnly = false
    @Option(
        help: "A shell command that copies each new backup file, $FLOTILLA_COPY_FILE, to another host (default none).")
    var copyCommand: String?
    @Option(help: "The HOST:PORT on which to serve /metrics and /healthz (default none).") var listen: String?
    @Option(help: ArgumentHelp("A file with the password for /metrics. Any user name is accepted.", valueName: "file"))
    var webPasswordFile: String?
    @Option(help: "The log level: trace, debug, info, notice, warning, error or critical (default info).")
    var logLevel: String?
    @Option(help: "The log format: text or json (default text).") var logFormat: String?

    func execute(_ context: ControlContext) async throws {
        let settings = ServiceSettings(environment: context.environment)
        let logger = try settings.logger("flotilla.archiver", level: logLevel, format: logFormat)
        let configuration = try configuration(settings)
        let address = try settings.text("listen", listen).map { text in
            do { return try NodeAddress(text) } catch { throw ServiceSettingError("listen", "'\(text)': \(error)") }
        }
        if address == nil, settings.text("web-password-file", webPasswordFile) != nil {
            logger.notice("web-password-file is not used: no pages are served without `listen`")
        }
        let security =
            try await address == nil
            ? nil
            : WebSecurity.open(
                certsDirectory: configuration.certsDirectory,
                passwordFile: settings.text("web-password-file", webPasswordFile), logger: logger)
        let archive = try ArchiveDatabase(path: configuration.database, for: .archiving, keepsReserve: true)
        for failure in ArchiveDatabase.restrictAccess(to: configuration.database) {
            logger.warning("other users of this host may be able to read the archive: \(failure)")
        }
        defer { try? archive.close() }
        let (counters, newSnapshots) = (ArchiverCounters(), Signal())
        let archiver = Archiver(
            configuration: configuration, database: archive, counters: counters, newSnapshots: newSnapshots,
            logger: logger)
        var services: [any Service] = [archiver]
        if let command = configuration.copyCommand {
            services.append(
                SnapshotCopier(
                    command, of: archive, at: configuration.database,
                    logInterval: configuration.deferral == nil ? nil : configuration.interval, counters: counters,
                    newSnapshots: newSnapshots,
                    logger: logger))
        }
        let manager = ServiceManager(environment: context.environment, logger: logger)
        let readiness = Readiness(of: "archiver \(configuration.database)", under: manager) {
            [output = context.output] in output.line($0)
        }
        if let address {
            let listens = readiness.addListener()
            let pages = ArchiverPages(database: archive, counters: counters, archivesLogs: configuration.archivesLogs)
            services.append(
                try WebService(
                    at: address, name: "flotilla-archiver", security: security, logger: logger,
                    onReady: { _ in listens([]) }, addPages: pages.add))
        } else {
            try await ServiceProgram.check(certsDirectory: configuration.certsDirectory)
        }
        try await ServiceProgram.group(of: services + [readiness], under: manager, logger: logger).run()
    }

    private func configuration(_ settings: ServiceSettings) throws -> ArchiverConfiguration {
        let path = try ArchiveOptions.path(database, settings)
        var configuration = ArchiverConfiguration(endpoints: try settings.endpoints(endpoints), database: path)
        configuration.certsDirectory = settings.text("certs-dir", certsDir)
        if let names = settings.text("clusters", clusters.joinedList) {
            do {
                configuration.clusters = Set(try TypedText.list(names).map { try ClusterName($0) })
            } catch {
                throw ServiceSettingError("clusters", "\(error)")
            }
            if configuration.clusters == [] { throw ServiceSettingError("clusters", "'\(names)' names no cluster") }
        }
        let fixed = try settings.number("interval", interval, in: 1...31_536_000)
        let checked = try settings.number("check-interval", checkInterval, in: 1...31_536_000)
        guard fixed == nil || checked == nil else {
            throw ServiceSettingError("check-interval", "it can't be used with interval")
        }
        if let seconds = fixed ?? checked { configuration.interval = .seconds(seconds) }
        configuration.defersSnapshots = fixed == nil
        configuration.keep = try settings.number("keep", keep, in: 1...1_000_000)
        configuration.keepDays = try settings.number("keep-days", keepDays, in: 0.0...36_500)
        if let level = try settings.number("level", level, in: 1...9) { configuration.level = level }
        configuration.archivesLogs = try !settings.flag("snapshots-only", snapshotsOnly)
        configuration.copyCommand = settings.text("copy-command", copyCommand)
        // Reject an empty command: the shell would exit with status 0, so every backup copy would be recorded as
        // uploaded.
        if configuration.copyCommand?.allSatisfy(\.isWhitespace) == true {
            throw ServiceSettingError("copy-command", "the command is empty")
        }
        return configuration
    }
}
