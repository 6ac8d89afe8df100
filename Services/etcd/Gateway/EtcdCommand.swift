import ArgumentParser
import CFlotilla
import Flotilla
import FlotillaServing
import FlotillaText
import Foundation
import Hummingbird
import Logging
import ServiceLifecycle

/// The command line of `flotilla-etcd`.
package struct EtcdCommand: AsyncParsableCommand {
    /// The command's name, version and `--help` text.
    package static let configuration = CommandConfiguration(
        commandName: "flotilla-etcd",
        abstract: "Runs a gateway that lets etcd clients use a Flotilla cluster.",
        discussion: """
            The gateway serves etcd's v3 API as gRPC and as JSON on one port. It keeps no data itself: the keys are in \
            a Flotilla cluster, called a store, which the gateway creates if it does not exist. Run one gateway beside \
            each node.

            You can also set every option with an environment variable: FLOTILLA_ followed by the option's name in \
            upper case, as in FLOTILLA_LOG_LEVEL.
            """,
        version: Release.currentVersion)

    @Option(help: "The nodes to connect to, separated by commas. Other nodes are discovered (default 127.0.0.1:7401).")
    var endpoints: [String] = []
    @Option(help: "The HOST:PORT to listen on for etcd clients (default 127.0.0.1:2379).") var listen: String?
    @Option(help: "The cluster that stores the keys (default etcd).") var cluster: String?
    @Option(
        help: ArgumentHelp("Serve a cluster on a separate port. May be repeated.", valueName: "cluster=host:port"))
    var store: [String] = []
    @Flag(help: "Choose the store by client certificate: client/NAME can use only the cluster etcd-NAME.")
    var storeByCertificate = false
    @Flag(help: "Serve only existing stores, and never create an empty store.") var neverCreate = false
    @Option(
        help: ArgumentHelp(
            "This gateway's URL in etcd's member list. Required when listening on 0.0.0.0.", valueName: "url"))
    var advertiseClientUrl: String?
    @Option(help: "This gateway's name in etcd's member list (default: its URL).") var name: String?
    @Option(
        help: ArgumentHelp(
            """
            The gateways to report in etcd's member list, or 'dialled' to report only the address that the client \
            connected to (default: the running gateways).
            """,
            valueName: "name=url,..."))
    var members: [String] = []
    @Option(help: "The name of the node on this host, which is preferred for watches and serializable reads.")
    var home: String?
    @Option(
        help: """
            The directory with the certificate for connecting to nodes (see 'flotilla certs'). By default, the client \
            ports use the same certificate.
            """)
    var certsDir: String?
    @Option(help: ArgumentHelp("The certificate to present to clients.", valueName: "file")) var certFile: String?
    @Option(help: ArgumentHelp("The private key for --cert-file.", valueName: "file")) var keyFile: String?
    @Option(
        help: ArgumentHelp(
            "Require client certificates signed by these CAs. The common name identifies the client.",
            valueName: "file")
    )
    var trustedCaFile: String?
    @Option(
        defaultAsFlag: "true", parsing: .next,
        help: ArgumentHelp(
            """
            With true, refuse to start unless the other options require client certificates. With false, admit clients \
            without a certificate to ports that use --cert-file.
            """, valueName: "bool"))
    var clientCertAuth: String?
    @Option(
        help: ArgumentHelp(
            "The minimum TLS version for clients: TLS1.2 or TLS1.3 (default TLS1.2).", valueName: "version"))
    var tlsMinVersion: String?
    @Flag(help: "Serve clients without TLS, even on a network address or with --certs-dir.") var plainClients = false
    @Option(
        help: """
            A file with each client's permissions, in the same format as a node's access file. Required if clients use \
            the nodes' CA.
            """)
    var accessFile: String?
    @Option(
        help: ArgumentHelp(
            "The maximum number of comparisons or operations in each list of a transaction (default 128).",
            valueName: "count"))
    var maxTxnOps: String?
    @Option(help: ArgumentHelp("The maximum size of a request (default 1.5 MiB).", valueName: "bytes"))
    var maxRequestBytes: String?
    @Option(
        help: ArgumentHelp(
            "The interval between notifications to an idle watch with progress_notify (default 600).",
            valueName: "seconds"))
    var progressIntervalSeconds: String?
    @Option(
        help: ArgumentHelp(
            "Each store's memory limit for requests, watches and unsent responses (default 1 GiB).",
            valueName: "bytes"))
    var bufferMaxBytes: String?
    @Option(
        help: ArgumentHelp(
            "The gateway's memory limit. The buffers of all stores share one sixth of it (default: no limit).",
            valueName: "bytes"))
    var memoryMaxBytes: String?
    @OptionGroup var common: GatewayOptions

    /// Creates an empty command, as ArgumentParser requires.
    package init() {}

    /// Runs the gateway until it is shut down.
    package func run() async throws {
        try await ServiceInput(of: .gateway, repeatable: ["--endpoints", "--members", "--store"])
            .run(as: "flotilla.etcd", logLevel: common.logLevel, logFormat: common.logFormat, serve)
    }

    private func serve(_ source: ServiceSettings, _ logger: Logger) async throws {
        let settings = try GatewaySettings(self, source)
        flotilla_raise_open_files_limit()
        // Make the allocator keep freed buffers. Otherwise page faults take 40% of the time for a large response.
        flotilla_keep_freed_buffers(32 << 20)
        let security = try await GatewaySecurity(settings, logger: logger)
        let manager = ServiceManager(logger: logger)
        let readiness = Readiness(of: "etcd", under: manager)
        let gateway = Gateway(settings, security: security, logger: logger, onReady: readiness.addListener())
        let web = try await pages(of: gateway, source, readiness, logger)
        let services: [(any Service)?] = [gateway.tenants.memory, security, web, gateway, readiness]
        try await ServiceProgram.group(of: services.compactMap { $0 }, under: manager, logger: logger).run()
    }

    private func pages(
        of gateway: Gateway, _ source: ServiceSettings, _ readiness: Readiness, _ logger: Logger
    ) async throws -> WebService? {
        try await common.pages(
            of: "flotilla-etcd", source, certsDirectory: source.text("certs-dir", certsDir), readiness: readiness,
            logger: logger, isReady: gateway.isReady,
            addPages: { router in
                router.get("/metrics") { request, _ in Response.metrics(of: gateway.tenants.all, for: request) }
                for path in ["/health", "/livez"] {
                    router.get(RouterPath(path)) { request, _ in
                        await Probe(request.uri)?.respond(for: gateway.tenants.withOwnPort)
                            ?? Response(status: .notFound)
                    }
                }
            })
    }
}
