import FlotillaSecurity
import FlotillaWire
import Foundation
import Hummingbird
import HummingbirdCore
import HummingbirdTLS
import Logging
import NIOCore
import ServiceLifecycle

/// Serves pages for Prometheus and for people, and `/healthz` for health checks.
package struct WebService: Service {
    private let application: any ApplicationProtocol
    private let address: NodeAddress

    /// A service on an address.
    ///
    /// - Parameters:
    ///   - name: the value of the `Server` header.
    ///   - security: who may see the pages; `nil` for everybody, over plain connections.
    ///   - onReady: called with the port once it serves.
    ///   - isReady: answers `/readyz`; `nil` if there is no such page.
    ///   - addPages: adds all other pages.
    package init(
        at address: NodeAddress, name: String, security: WebSecurity?, logger: Logger,
        onReady: @escaping @Sendable (Int) -> Void, isReady: (@Sendable () async -> Bool)? = nil,
        addPages: (Router<BasicRequestContext>) -> Void
    ) throws {
        self.address = address
        let router = Router(options: .autoGenerateHeadEndpoints)
        // The gate applies only to routes that are added after it. Health checks have no password.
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
        // The framework's messages below the level of warnings are only noise here.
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

    /// Serves until it is told to stop.
    ///
    /// - Throws: if it can't listen.
    package func run() async throws {
        do { try await application.run() } catch let error as IOError {
            throw ListenFailure(address: address, error)
        }
    }
}

/// A service can't listen on its address. It is no `FlotillaError`, so that the program ends with status 1.
package struct ListenFailure: Error, CustomStringConvertible {
    package let description: String

    package init(address: NodeAddress, _ error: any Error) {
        let reason = (error as? IOError).map { String(cString: strerror($0.errnoCode)) } ?? "\(error)"
        description = "can't listen on \(address): \(reason)"
    }
}

extension Response {
    /// Returns a response with a text of the given content type, which must not be cached.
    package static func text(
        _ text: String, type: String = "text/plain; charset=utf-8", status: HTTPResponse.Status = .ok
    ) -> Response {
        Response(
            status: status, headers: [.contentType: type, .cacheControl: "no-store"],
            body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
    }
}
