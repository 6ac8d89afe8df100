import CFlotilla
import Flotilla
import FlotillaSecurity
import FlotillaServing
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle

/// The service that listens on the client port.
final class Gateway: Service {
    let settings: GatewaySettings
    let security: GatewaySecurity
    let tenants: Tenants
    let connections: Connections
    let memory: SharedLimit
    let meter: Meter
    /// Runs all connections, to clients and to nodes, so that a small request never changes threads.
    private let loop = MultiThreadedEventLoopGroup.singleton.next()
    private let failedConnections: LimitedLog
    private let onReady: @Sendable (_ urls: [String]) -> Void

    init(
        _ settings: GatewaySettings, security: GatewaySecurity, logger: Logger,
        onReady: @escaping @Sendable (_ urls: [String]) -> Void
    ) {
        (self.settings, self.security, self.onReady) = (settings, security, onReady)
        meter = Meter(logger: logger)
        tenants = Tenants(settings, on: loop, meter: meter, logger: logger)
        let isShared: @Sendable () -> Bool = { security.keys?.hasSeveralTenants ?? false }
        connections = Connections(limit: SharedLimit(settings.connectionsMax, isShared: isShared))
        memory = SharedLimit(settings.bufferBytes, isShared: isShared)
        failedConnections = LimitedLog(logger, of: "connections")
    }

    func run() async throws {
        let socket = try await ClientPort.listen(
            on: settings.address, loops: loop, accept: accept)
        let port = UInt16(clamping: socket.localAddress?.port ?? 0)
        onReady(["\(settings.scheme)://\(NodeAddress(host: settings.address.host, port: port))"])
        // Ignore `CancellationError`, because cancellation stops the gateway in the same way as a graceful shutdown.
        try? await gracefulShutdown()
        socket.close(promise: nil)
        await connections.closeAll(within: .seconds(10))
        await tenants.closeAll()
    }

    private func accept(_ channel: any Channel) throws {
        let connection = connections.add(channel)
        let origin = channel.remoteAddress?.ipAddress ?? "an unknown address"
        try security.tls?.secure(channel, within: .seconds(10)).opened.whenFailure { [failedConnections] error in
            let level: Logger.Level = (error as? TLSFailure)?.isHangUp == true ? .debug : .warning
            failedConnections.write(
                "a connection from \(origin) has failed: \(error)", at: level, on: channel.eventLoop)
            channel.close(promise: nil)
        }
        try HTTP1Server.add(Responder(gateway: self, connection: connection), to: channel.pipeline.syncOperations)
    }

    /// Returns the text of the `/metrics` page.
    func metrics(as format: MetricsText.Format) -> String {
        var text = MetricsText(format)
        text.addStartTime()
        meter.write(into: &text)
        text.add("flotilla_sqs_connections", .gauge, "Open connections of clients.", [], Double(connections.count))
        text.add(
            "flotilla_sqs_buffer_bytes", .gauge, "Large requests and responses in memory.", [], Double(memory.used))
        return text.text
    }
}
