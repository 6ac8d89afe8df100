import Flotilla
import Logging
import NIOCore
import Synchronization

/// The stores that the gateway currently serves. A store is closed 30 seconds after its last connection or listening
/// socket has closed.
final class Tenants: Sendable {
    private struct Entry {
        let tenant: Tenant
        let task: Task<Void, Never>
        var users = 0
        var closing: Scheduled<Void>?
    }

    let memory: GatewayMemory
    private let processor = ProcessorSharing()
    private let settings: GatewaySettings
    private let logger: Logger
    private let entries = Mutex<[ClusterName: Entry]>([:])

    init(_ settings: GatewaySettings, logger: Logger) {
        self.settings = settings
        self.logger = logger
        memory = GatewayMemory(limit: settings.memoryBytes)
    }

    var all: [Tenant] { entries.withLock { $0.values.map(\.tenant) }.sorted { "\($0.name)" < "\($1.name)" } }

    var withOwnPort: [Tenant] { all.filter { $0.port.cluster != nil } }

    /// Returns the store with the given name, and opens it if necessary. The store stays open while `user`, a
    /// connection or a listening socket, is open.
    func open(_ name: ClusterName, at port: GatewaySettings.Port, for user: any Channel) throws -> Tenant {
        let loop = user.eventLoop
        let tenant = try entries.withLock { entries in
            var entry =
                try entries[name] ?? start(Tenant(name, at: port, on: loop, settings, memory, processor, logger))
            entry.users += 1
            entry.closing.take()?.cancel()
            entries[name] = entry
            return entry.tenant
        }
        user.closeFuture.whenComplete { _ in self.leave(name, on: loop) }
        return tenant
    }

    private func start(_ tenant: Tenant) -> Entry { Entry(tenant: tenant, task: Task { await tenant.run() }) }

    private func leave(_ name: ClusterName, on loop: any EventLoop) {
        entries.withLock { entries in
            entries[name]?.users -= 1
            guard entries[name]?.users == 0 else { return }
            entries[name]?.closing = loop.scheduleTask(in: .seconds(30)) {
                let unused = self.entries.withLock { $0[name]?.users == 0 ? $0.removeValue(forKey: name) : nil }
                unused?.task.cancel()
            }
        }
    }

    /// Closes all stores. First waits until no call holds a memory reservation, or until the deadline, because
    /// cancelled lock waiters still delete their keys after their connections have closed.
    func closeAll(by deadline: ContinuousClock.Instant) async {
        func isBusy(_ tenant: Tenant) -> Bool { tenant.meter.bufferBytes.load(ordering: .relaxed) > 0 }
        // The sleep fails only if the task is cancelled, in which case the gateway must exit immediately.
        while all.contains(where: isBusy), .now < deadline, (try? await Task.sleep(for: .milliseconds(10))) != nil {}
        for tenant in all.filter(isBusy) {
            tenant.logger.warning(
                "the store closes with unfinished calls; keys of waiters for locks may stay until their leases end")
        }
        let tasks = entries.withLock { $0.values.map(\.task) }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }
}
