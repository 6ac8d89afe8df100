import Flotilla
import FlotillaAccess
import FlotillaSecurity
import FlotillaServing
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle
import Synchronization

/// The service that listens on the client ports, and assigns each accepted connection to its store.
final class Gateway: Service {
    private static let connectionsPerStore = 10_000

    let tenants: Tenants
    private let settings: GatewaySettings
    private let security: GatewaySecurity?
    private let logger: Logger
    private let onReady: @Sendable (_ urls: [String]) -> Void
    private let connections = Mutex<[ObjectIdentifier: AcceptedConnection]>([:])
    private let hasReachedNode = Atomic(false)
    private let closings: LimitedLog

    init(
        _ settings: GatewaySettings, security: GatewaySecurity?, logger: Logger,
        onReady: @escaping @Sendable (_ urls: [String]) -> Void
    ) {
        (self.settings, self.security, self.logger, self.onReady) = (settings, security, logger, onReady)
        closings = LimitedLog(logger, of: "connections")
        tenants = Tenants(settings, logger: logger)
    }

    func run() async throws {
        var sockets: [any Channel] = []
        for port in settings.ports { sockets.append(try await listen(on: port)) }
        let ports = zip(settings.ports, sockets).map { $0.bound(to: $1.localAddress?.port) }
        for (port, socket) in zip(ports, sockets) {
            // Keep a store that has its own port open permanently, so that this gateway always appears in the store's
            // etcd member list.
            if let cluster = port.cluster { _ = try tenants.open(cluster, at: port, for: socket) }
        }
        onReady(ports.map(\.url.description))
        // Ignore `CancellationError`, because cancellation stops the gateway in the same way as a graceful shutdown.
        try? await gracefulShutdown()
        for socket in sockets { socket.close(promise: nil) }
        let deadline = ContinuousClock.now + Duration(RequestLimits.time)
        await closeConnections()
        await tenants.closeAll(by: deadline)
    }

    /// Returns whether every store with its own port has been reached, and has not been found deleted since. With
    /// `store-by-certificate`, returns whether any node has ever responded.
    func isReady() async -> Bool {
        let stores = settings.ports.compactMap(\.cluster)
        guard stores.isEmpty else { return Set(tenants.all.filter(\.isReady).map(\.name)).isSuperset(of: stores) }
        if hasReachedNode.load(ordering: .relaxed) { return true }
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(1)
        configuration.certsDirectory = settings.certsDirectory
        do { try await FlotillaClient.connect(to: settings.endpoints, configuration: configuration).shutdown() } catch {
            logger.warning("no node answers: \(error)")
            return false
        }
        hasReachedNode.store(true, ordering: .relaxed)
        return true
    }

    private func listen(on port: GatewaySettings.Port) async throws -> any Channel {
        if port.isUnprotected {
            logger.warning(
                "anyone who reaches \(port.address) can read and change all keys, since clients need no certificates")
        }
        let all = MultiThreadedEventLoopGroup.singleton
        // If the port serves a single store, run its connections on one event loop, which the store's Flotilla client
        // also uses.
        return try await ClientPort.listen(on: port.address, loops: port.cluster == nil ? all : all.next()) {
            try self.accept($0, on: port)
        }
    }

    private func accept(_ channel: any Channel, on port: GatewaySettings.Port) throws {
        let (id, connection) = (ObjectIdentifier(channel), AcceptedConnection(channel, log: closings))
        connections.withLock { $0[id] = connection }
        channel.closeFuture.whenComplete { _ in self.connections.withLock { $0[id] = nil } }
        let boundary = try security?.tls.secure(channel, within: .seconds(10))
        boundary?.opened.whenFailure { connection.close(after: TLSFailure(unmetRequirementIn: $0) ?? $0) }
        let handler = ProtocolSwitch(on: connection) { [self] isHTTP2 in
            let caller = try admit(channel, named: boundary?.name, on: port)
            guard isHTTP2 else { return try JSONResponder.add(to: connection, for: caller, logger: logger) }
            try channel.pipeline.syncOperations.addHandler(GRPCConnection(connection, for: caller))
        }
        try channel.pipeline.syncOperations.addHandler(handler)
    }

    private func admit(
        _ channel: any Channel, named name: CertifiedName?, on port: GatewaySettings.Port
    ) throws -> EtcdClient {
        if name == nil, settings.clients.accessFile != nil || port.cluster == nil {
            throw EtcdError(.permissionDenied, "the client's certificate needs a common name, without any of @ / , =")
        }
        let cluster = try port.cluster ?? cluster(of: name)
        let identity = name.flatMap { name in security.map { (name: name, security: $0) } }
        // Check permissions before opening the store. A client without permissions must not count against the store's
        // connection limit, and a client that cannot read a store must not cause its creation.
        let right: Right = port.cluster == nil ? .read : .observe
        if let name, let refusal = security?.grants(to: name)?.refusal(of: right, to: cluster) {
            throw EtcdError(.permissionDenied, refusal)
        }
        let tenant = try tenants.open(cluster, at: port.bound(to: channel.localAddress?.port), for: channel)
        channel.closeFuture.whenComplete { _ in tenant.meter.connections.subtract(1, ordering: .relaxed) }
        guard tenant.meter.connections.add(1, ordering: .relaxed).newValue <= Self.connectionsPerStore else {
            throw EtcdError(
                .resourceExhausted,
                "the store \(cluster) has reached its limit of \(Self.connectionsPerStore) connections")
        }
        return EtcdClient(of: tenant, identity: identity) {
            channel.pipeline.fireUserInboundEventTriggered(Backlog.PauseEvent())
        }
    }

    private func cluster(of name: CertifiedName?) throws -> ClusterName {
        guard case .client(let client)? = name else {
            throw EtcdError(.permissionDenied, "store-by-certificate requires a client certificate")
        }
        return try ClusterName("\(settings.cluster)-\(client)")
    }

    /// Closes all connections gracefully, and gives running calls up to `RequestLimits.time` to finish.
    private func closeConnections() async {
        let open = connections.withLock { Array($0.values) }
        logger.info("the gateway stops, and closes \(open.count) connections once their calls have ended")
        for connection in open { connection.stop(within: Duration(RequestLimits.time)) }
        // Fail watches and lock waits only after the connections have begun to close, so that clients reopen their
        // streams on other gateways.
        for tenant in tenants.all { tenant.endWaitingCalls() }
        // The error can be ignored, because `closeFuture` never fails.
        for connection in open { try? await connection.channel.closeFuture.get() }
    }
}
