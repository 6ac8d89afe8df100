import ArgumentParser
import FlotillaServing
import FlotillaText
import FlotillaWire
import Foundation
import Logging
import ServiceLifecycle

/// The command line of `flotilla-exporter`.
package struct ExporterCommand: AsyncParsableCommand {
    /// The command's name, version and help text.
    package static let configuration = CommandConfiguration(
        commandName: "flotilla-exporter",
        abstract: "Serves Prometheus metrics and a status page for a fleet of Flotilla nodes.",
        discussion: """
            The exporter serves /metrics, /healthz, and a status page at /. Metrics of individual members are exported \
            only with --details, or for a request to /metrics?details=PATTERN.

            You can also set every option with an environment variable: FLOTILLA_ followed by the option's name in \
            upper case, as in FLOTILLA_LOG_LEVEL.
            """,
        version: Release.currentVersion)

    @Option(help: "The nodes to connect to, separated by commas. Other nodes are discovered (default 127.0.0.1:7401).")
    var endpoints: [String] = []
    @Option(
        help: "The directory with the certificate for connecting to nodes and serving HTTPS (see 'flotilla certs').")
    var certsDir: String?
    @Option(help: "The HOST:PORT to listen on (default 127.0.0.1:9464).") var listen: String?
    @Option(
        help: ArgumentHelp(
            "A file with the password for the metrics and the status page. Any user name is accepted.",
            valueName: "file"))
    var webPasswordFile: String?
    @Option(help: "Seconds to wait for a node to respond before reporting it as down (default 5).") var timeout: String?
    @Option(help: "Export metrics for each member of these clusters, separated by commas; * matches any characters.")
    var details: [String] = []
    @Option(help: "The maximum number of members to export individually (default 100).") var detailLimit: String?
    @Option(help: "The log level: trace, debug, info, notice, warning, error or critical (default info).")
    var logLevel: String?
    @Option(help: "The log format: text or json (default text).") var logFormat: String?

    /// Creates the command with no options set. Required by the argument parser.
    package init() {}

    /// Runs the exporter until it receives SIGTERM or SIGINT. A fatal error is printed as one line on standard error.
    package func run() async throws {
        try await ServiceInput(of: .exporter, repeatable: ["--details", "--endpoints"]).run(
            as: "flotilla.exporter", logLevel: logLevel, logFormat: logFormat, serve)
    }

    private func serve(_ settings: ServiceSettings, _ logger: Logger) async throws {
        let address = try settings.address("listen", listen) ?? NodeAddress(host: "127.0.0.1", port: 9464)
        let seconds = try settings.number("timeout", timeout, in: 0.01...600) ?? 5
        let filter = DetailFilter(
            pattern: settings.text("details", details.joinedList),
            limit: try settings.number("detail-limit", detailLimit, in: 0...100_000) ?? 100)
        let certificates = settings.text("certs-dir", certsDir)
        let security = try await WebSecurity.open(
            certsDirectory: certificates, passwordFile: settings.text("web-password-file", webPasswordFile),
            logger: logger)
        let watcher = FleetWatcher(
            endpoints: try settings.endpoints(endpoints), certsDirectory: certificates,
            timeout: .milliseconds(Int64(seconds * 1_000)), logger: logger)
        let pages = ExporterPages(watcher: watcher, details: filter)
        let manager = ServiceManager(logger: logger)
        let readiness = Readiness(of: "exporter", under: manager)
        let listens = readiness.addListener()
        let web = try WebService(
            at: address, name: "flotilla-exporter", security: security, logger: logger,
            onReady: { listens([Self.page(at: address, port: $0, isEncrypted: security != nil)]) }, addPages: pages.add)
        let group = ServiceProgram.group(of: [web, readiness], under: manager, logger: logger)
        do { try await group.run() } catch {
            await watcher.shutDown()
            throw error
        }
        await watcher.shutDown()
    }

    /// Returns the URL of the status page.
    static func page(at address: NodeAddress, port: Int, isEncrypted: Bool) -> String {
        "\(isEncrypted ? "https" : "http")://\(NodeAddress(host: address.host, port: UInt16(clamping: port)))/"
    }
}
