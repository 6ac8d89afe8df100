import FlotillaSecurity
import FlotillaWire
import Foundation
import Hummingbird
import HummingbirdCore
import HummingbirdTLS
import Logging
import NIOCore
import ServiceLifecycle

/// An HTTP server for a service's metrics and status pages, and for the `/healthz` health check.
package struct WebService: Service {
    private let application: any ApplicationProtocol
    private let address: NodeAddress

    /// Creates a server that listens on `address` when it is run.
    ///
    /// - Parameters:
    ///   - name: the value of the `Server` header.
    ///   - security: the TLS certificate and password; `nil` for plain HTTP without authentication.
    ///   - onReady: called with the port once the server is listening.
    ///   - isReady: provides the result of `/readyz`; `nil` to omit that endpoint.
    ///   - addPages: registers all other routes.
    package init(
        at address: NodeAddress, name: String, security: WebSecurity?, logger: Logger,
        onReady: @escaping @Sendable (Int) -> Void, isReady: (@Sendable () async -> Bool)? = nil,
        addPages: (Router<BasicRequestContext>) -> Void
    ) throws {
        self.address = address
        let router = Router(options: .autoGenerateHeadEndpoints)
        // Add the health checks before the password middleware, which applies only to later routes, so that they need
        // no password.
        router.get("/healthz") { _, _ in Response.text("ok\n") }
        if let isReady {
            router.get("/readyz") { _, _ in
                await isReady()
                    ? Response.text("ok\n")
                    : Response.text("not ready; the log says why\n", status: .serviceUnavailable)
            }
        }
        if let gate = security?.gate { router.add(middleware: gate) }
        addPages(router)
        // Suppress Hummingbird's log messages below the warning level, which are of no use to operators.
        var quiet = logger
        quiet.logLevel = max(logger.logLevel, .warning)
        let http = HTTPServerBuilder { HTTP1Server(responder: $0) }
        application = Application(
            router: router,
            server: try security.map { try .tls(http, tlsConfiguration: $0.certificates.configuration) } ?? http,
            configuration: ApplicationConfiguration(
                address: .hostname(address.host, port: Int(address.port)), serverName: name),
            services: security.map { [$0] } ?? [],
            onServerRunning: { channel in onReady(channel.localAddress?.port ?? 0) }, logger: quiet)
    }

    /// Serves requests until graceful shutdown.
    ///
    /// - Throws: `ListenFailure` if the server can't listen on its address.
    package func run() async throws {
        do { try await application.run() } catch let error as IOError {
            throw ListenFailure(address: address, error)
        }
    }
}

/// The error of a service that can't listen on its address. This is deliberately not a `FlotillaError`, so that the
/// program exits with status 1.
package struct ListenFailure: Error, CustomStringConvertible {
    package let description: String

    package init(address: NodeAddress, _ error: any Error) {
        let reason = (error as? IOError).map { String(cString: strerror($0.errnoCode)) } ?? "\(error)"
        description = "can't listen on \(address): \(reason)"
    }
}

extension Response {
    /// Returns a response with `text` as its body, the given content type, and `Cache-Control: no-store`.
    package static func text(
        _ text: String, type: String = "text/plain; charset=utf-8", status: HTTPResponse.Status = .ok
    ) -> Response {
        Response(
            status: status, headers: [.contentType: type, .cacheControl: "no-store"],
            body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
    }
}
