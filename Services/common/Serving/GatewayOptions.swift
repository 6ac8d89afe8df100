import ArgumentParser
import FlotillaWire
import Hummingbird
import Logging

/// The options for a gateway's metrics and log.
package struct GatewayOptions: ParsableArguments {
    @Option(help: "The HOST:PORT on which to serve health probes and /metrics (default: none).")
    private var metricsListen: String?
    @Option(
        help: ArgumentHelp(
            "A file with the password for /metrics on --metrics-listen. Any user name is accepted.", valueName: "file"))
    private var webPasswordFile: String?
    @Option(help: "The log level: trace, debug, info, notice, warning, error or critical (default info).")
    package var logLevel: String?
    @Option(help: "The log format: text or json (default text).") package var logFormat: String?

    /// Creates empty options, as ArgumentParser requires.
    package init() {}

    /// Returns the server for the `metrics-listen` setting, or `nil` if that is not set.
    package func pages(
        of name: String, _ source: ServiceSettings, certsDirectory: String?, readiness: Readiness, logger: Logger,
        isReady: @escaping @Sendable () async -> Bool, addPages: (Router<BasicRequestContext>) -> Void
    ) async throws -> WebService? {
        let password = source.text("web-password-file", webPasswordFile)
        guard let address = try source.address("metrics-listen", metricsListen) else {
            if password != nil { throw ServiceSettingError("web-password-file", "it needs metrics-listen") }
            return nil
        }
        let security = try await WebSecurity.open(
            certsDirectory: certsDirectory, passwordFile: password, logger: logger)
        let listens = readiness.addListener()
        return try WebService(
            at: address, name: name, security: security, logger: logger, onReady: { _ in listens([]) },
            isReady: isReady, addPages: addPages)
    }
}
