import Flotilla
import Logging
import NIOCore
import Synchronization

/// The tenants that have sent a request. The key file limits their number.
final class Tenants: Sendable {
    private let settings: GatewaySettings
    private let loop: any EventLoop
    private let meter: Meter
    private let logger: Logger
    private let tenants = Mutex<[TenantName: Tenant]>([:])
    private let isReady = Atomic(false)

    init(_ settings: GatewaySettings, on loop: any EventLoop, meter: Meter, logger: Logger) {
        (self.settings, self.loop, self.meter, self.logger) = (settings, loop, meter, logger)
    }

    func tenant(named name: TenantName) throws -> Tenant {
        try tenants.withLock { tenants in
            if let tenant = tenants[name] { return tenant }
            let tenant = try Tenant(name, settings, meter: meter) { [settings, configuration] in
                try FlotillaClient(endpoints: settings.endpoints, configuration: configuration)
            }
            tenants[name] = tenant
            return tenant
        }
    }

    private var configuration: ClientConfiguration {
        var configuration = ClientConfiguration()
        (configuration.certsDirectory, configuration.logger) = (settings.certsDirectory, logger)
        configuration.eventLoopGroup = loop
        configuration.logger.logLevel = max(logger.logLevel, .notice)
        // The gateway holds nothing through its sessions, and a long lease needs few keep-alives for idle queues.
        configuration.sessionLease = .seconds(180)
        // A node holds the query of a long poll for a second, which must not make the client look for another leader.
        configuration.suspicionTimeout = .milliseconds(1_300)
        return configuration
    }

    /// Returns whether any node has ever responded.
    func hasReachedNode() async -> Bool {
        if isReady.load(ordering: .relaxed) { return true }
        var configuration = configuration
        configuration.timeout = .seconds(1)
        do { try await FlotillaClient.connect(to: settings.endpoints, configuration: configuration).shutdown() } catch {
            logger.warning("no node responds: \(error)")
            return false
        }
        isReady.store(true, ordering: .relaxed)
        return true
    }

    func closeAll() async {
        await withDiscardingTaskGroup { group in
            for tenant in tenants.withLock({ Array($0.values) }) { group.addTask { await tenant.close() } }
        }
    }
}
