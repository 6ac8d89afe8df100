import ArgumentParser
import CFlotilla
import Flotilla
import FlotillaServing
import FlotillaText
import Hummingbird
import Logging
import ServiceLifecycle

/// The command line of `flotilla-sqs`.
package struct SQSCommand: AsyncParsableCommand {
    /// The command's name, version and `--help` text.
    package static let configuration = CommandConfiguration(
        commandName: "flotilla-sqs",
        abstract: "Runs a gateway that lets Amazon SQS clients use Flotilla's queues.",
        discussion: """
            The gateway keeps no data itself: each queue is a Flotilla cluster of the same name. Any number of \
            gateways can serve the same queues.

            You can also set every option with an environment variable: FLOTILLA_ followed by the option's name in \
            upper case, as in FLOTILLA_LOG_LEVEL.
            """,
        version: Release.currentVersion)

    @Option(help: "The nodes to connect to, separated by commas. Other nodes are discovered (default 127.0.0.1:7401).")
    var endpoints: [String] = []
    @Option(help: "The HOST:PORT to listen on for SQS clients (default 127.0.0.1:9324).") var listen: String?
    @Option(
        help: ArgumentHelp(
            """
            A file with a line for each access key: its ID, its secret and optionally a tenant. Without this file, \
            the gateway accepts any credentials, and listens only on a loopback address.
            """, valueName: "file"))
    var accessKeysFile: String?
    @Option(
        help: """
            The directory with the certificate for connecting to nodes (see 'flotilla certs'). By default, the client \
            port uses the same certificate.
            """)
    var certsDir: String?
    @Option(help: ArgumentHelp("The certificate to present to clients.", valueName: "file")) var certFile: String?
    @Option(help: ArgumentHelp("The private key for --cert-file.", valueName: "file")) var keyFile: String?
    @Flag(help: "Serve clients without TLS, even on a network address or with --certs-dir.") var plainClients = false
    @Option(
        help: ArgumentHelp(
            "The scheme and host for queue URLs, as in https://sqs.example.com (default: those of each request).",
            valueName: "url"))
    var publicUrl: String?
    @Option(help: ArgumentHelp("The maximum number of queues of each tenant (default 1000).", valueName: "count"))
    var queuesMax: String?
    @Option(help: ArgumentHelp("The maximum number of connections of all tenants (default 4096).", valueName: "count"))
    var connectionsMax: String?
    @Option(
        help: ArgumentHelp(
            "The memory limit for the requests and responses of all tenants (default 512 MiB).", valueName: "bytes"))
    var bufferMaxBytes: String?
    @OptionGroup var common: GatewayOptions

    /// Creates an empty command, as ArgumentParser requires.
    package init() {}

    /// Runs the gateway until it is shut down.
    package func run() async throws {
        try await ServiceInput(of: .sqsGateway, repeatable: ["--endpoints"])
            .run(as: "flotilla.sqs", logLevel: common.logLevel, logFormat: common.logFormat, serve)
    }

    private func serve(_ source: ServiceSettings, _ logger: Logger) async throws {
        let settings = try GatewaySettings(self, source)
        flotilla_raise_open_files_limit()
        let security = try await GatewaySecurity(settings, logger: logger)
        let manager = ServiceManager(logger: logger)
        let readiness = Readiness(of: "sqs", under: manager)
        let gateway = Gateway(settings, security: security, logger: logger, onReady: readiness.addListener())
        let web = try await common.pages(
            of: "flotilla-sqs", source, certsDirectory: settings.certsDirectory, readiness: readiness, logger: logger,
            isReady: gateway.tenants.hasReachedNode
        ) { router in
            router.get("/metrics") { request, _ in
                let format = MetricsText.Format(accept: request.headers[.accept])
                return Response.text(gateway.metrics(as: format), type: format.contentType)
            }
        }
        let services: [(any Service)?] = [security, web, gateway, readiness]
        try await ServiceProgram.group(of: services.compactMap { $0 }, under: manager, logger: logger).run()
    }
}
