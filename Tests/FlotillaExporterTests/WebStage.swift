import FlotillaSecurity
import FlotillaServing
import FlotillaWire
import Foundation
import Hummingbird
import Logging
import NIOCore
import NIOPosix
import NIOSSL
import ServiceLifecycle
import X509

/// A temporary directory with the certificate and password files for one web server test.
final class WebStage: Sendable {
    let path: String
    var password: String { "\(path)/password" }

    init() throws {
        path = NSTemporaryDirectory() + "flotilla-web-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    /// Writes a new certificate, signed by a new authority, into the directory.
    ///
    /// - Returns: a client that trusts only the new authority.
    func renew() throws -> PageReader {
        let authority = try CertificateAuthority(days: 1)
        let issued = try authority.issue(CertifiedName("client/exporter"), hosts: [.dnsName("localhost")], days: 1)
        try issued.write(to: path, authorities: authority.certificate.pem)
        return PageReader(authority: try authority.certificate.pem)
    }

    func setPassword(_ text: String) throws { try SecurityFile.put(text, at: password, isSecret: true) }

    /// Runs an HTTPS server with a protected page at `/page` while `body` runs. `body` receives the server's port.
    func serve(asksForPassword: Bool, _ body: (Int) async throws -> Void) async throws {
        var logger = Logger(label: "web")
        logger.logLevel = .critical
        let security = try await WebSecurity.open(
            certsDirectory: path, passwordFile: asksForPassword ? password : nil, lookingEvery: .milliseconds(5),
            logger: logger)
        let (ports, listening) = AsyncStream.makeStream(of: Int.self)
        let web = try WebService(
            at: NodeAddress(host: "127.0.0.1", port: 0), name: "test", security: security, logger: logger,
            onReady: { listening.yield($0) },
            addPages: { $0.get("/page") { _, _ in Response.text("the secret\n") } })
        let group = ServiceGroup(services: [web], logger: logger)
        let running = Task {
            defer { listening.finish() }
            try await group.run()
        }
        do {
            guard let port = await ports.first(where: { _ in true }) else { return try await running.value }
            try await body(port)
        } catch {
            running.cancel()
            throw error
        }
        await group.triggerGracefulShutdown()
        try await running.value
    }
}

/// An HTTPS client that behaves like a browser: it trusts one authority, verifies the host name, and presents no client
/// certificate.
struct PageReader {
    let authority: String
    var newestTLS: TLSVersion?

    /// Sends a GET request, and returns the raw response including its headers.
    func get(_ path: String, at port: Int, login: String? = nil) async throws -> String {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(Array(authority.utf8)))
        configuration.maximumTLSVersion = newestTLS
        let context = try NIOSSLContext(configuration: configuration)
        let connection = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .connect(host: "127.0.0.1", port: port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(
                        NIOSSLClientHandler(context: context, serverHostname: "localhost"))
                    return try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
                }
            }
        let login = login.map { "Authorization: Basic \(Data($0.utf8).base64EncodedString())\r\n" } ?? ""
        let request = "GET \(path) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\(login)\r\n"
        return try await connection.executeThenClose { inbound, outbound in
            try await outbound.write(ByteBuffer(string: request))
            var answer = ByteBuffer()
            for try await part in inbound { answer.writeImmutableBuffer(part) }
            return String(buffer: answer)
        }
    }
}
