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
    /// What `--help` says.
    package static let configuration = CommandConfiguration(
        commandName: "flotilla-etcd",
        abstract: "Lets the clients of etcd use a Flotilla cluster.",
        discussion: """
            It serves etcd's v3 API as gRPC and as JSON on one port, and starts its cluster if no node has it. It stores \
            nothing itself. Run one beside each node. Every option has an environment variable: FLOTILLA_ and its name in \
            capitals, - as _.
            """,
        version: "\(Release.current)")

    @Option(help: "Nodes to connect to; the others are found through them (default 127.0.0.1:7401).")
    var endpoints: String?
    @Option(help: "HOST:PORT for etcd's clients (default 127.0.0.1:2379).") var listen: String?
    @Option(help: "The cluster that has the keys (default etcd).") var cluster: String?
    @Option(
        help: ArgumentHelp("Serves a cluster on a port of its own. May be repeated.", valueName: "cluster=host:port"))
    var store: [String] = []
    @Flag(help: "Gives the client with the certificate client/NAME the cluster etcd-NAME, and no other.")
    var storeByCertificate = false
    @Flag(help: "Serves only stores that exist, and never starts an empty one.") var neverCreate = false
    @Option(help: ArgumentHelp("The URL in the list of members. Needed with 0.0.0.0.", valueName: "url"))
    var advertiseClientUrl: String?
    @Option(help: "The name in the list of members (default: the URL).") var name: String?
    @Option(
        help: ArgumentHelp(
            "All gateways, for the list of members. 'dialled' lists only the address that the client has used (default: those that run).",
            valueName: "name=url,..."))
    var members: String?
    @Option(help: "The node on the same host. It serves watches and serializable reads.") var home: String?
    @Option(help: "The certificate for the nodes (see 'flotilla certs'). By default the clients' ports use it too.")
    var certsDir: String?
    @Option(help: ArgumentHelp("The certificate to show to clients.", valueName: "file")) var certFile: String?
    @Option(help: ArgumentHelp("Its key.", valueName: "file")) var keyFile: String?
    @Option(
        help: ArgumentHelp("Clients need a certificate of these CAs. Its common name is their name.", valueName: "file")
    )
    var trustedCaFile: String?
    @Option(
        defaultAsFlag: "true", parsing: .next,
        help: ArgumentHelp("Refuses to start unless clients need certificates.", valueName: "bool"))
    var clientCertAuth: String?
    @Option(help: ArgumentHelp("TLS1.2 or TLS1.3, for clients (default TLS1.2).", valueName: "version"))
    var tlsMinVersion: String?
    @Flag(help: "Serves clients without TLS, although certs-dir is set for the nodes.") var plainClients = false
    @Option(help: "What each client may do, in the format of the nodes' access file.") var accessFile: String?
    @Option(help: ArgumentHelp("The most entries in each list of a transaction (default 128).", valueName: "count"))
    var maxTxnOps: String?
    @Option(help: ArgumentHelp("The longest request (default 1.5 MiB).", valueName: "bytes")) var maxRequestBytes:
        String?
    @Option(
        help: ArgumentHelp(
            "How often a quiet watch with progress_notify gets a message (default 600).", valueName: "seconds"))
    var progressIntervalSeconds: String?
    @Option(
        help: ArgumentHelp(
            "Each store's limit for requests, watches and unsent answers (default 1 GiB).", valueName: "bytes"))
    var bufferMaxBytes: String?
    @Option(
        help: ArgumentHelp(
            "The gateway's memory. A sixth is for the buffers of all stores (default: no limit).", valueName: "bytes"))
    var memoryMaxBytes: String?
    @Option(help: "HOST:PORT for /metrics of all stores, and for probes (default: none).") var metricsListen: String?
    @Option(help: ArgumentHelp("The password for /metrics on that port; any user name will do.", valueName: "file"))
    var webPasswordFile: String?
    @Option(help: "trace, debug, info, notice, warning, error or critical (default info).") var logLevel: String?
    @Option(help: "text or json (default text).") var logFormat: String?

    /// For the argument parser.
    package init() {}

    /// Serves until it is told to stop.
    package func run() async throws {
        try await ServiceInput(of: .gateway, repeatable: ["--store"])
            .run(as: "flotilla.etcd", logLevel: logLevel, logFormat: logFormat, serve)
    }

    private func serve(_ source: ServiceSettings, _ logger: Logger) async throws {
        let settings = try GatewaySettings(self, source)
        flotilla_raise_open_files_limit()
        // Otherwise page faults take 40 % of the time for a long answer.
        flotilla_keep_freed_buffers()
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
        let password = source.text("web-password-file", webPasswordFile)
        guard let address = try source.address("metrics-listen", metricsListen) else {
            if password != nil { throw ServiceSettingError("web-password-file", "it needs metrics-listen") }
            return nil
        }
        let security = try await WebSecurity.open(
            certsDirectory: source.text("certs-dir", certsDir), passwordFile: password, logger: logger)
        let listens = readiness.addListener()
        return try WebService(
            at: address, name: "flotilla-etcd", security: security, logger: logger, onReady: { _ in listens([]) },
            isReady: gateway.isReady,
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
