import FlotillaEmbeddedKit
import Logging
import ServiceLifecycle

private let logger = Logger(label: "shop")
/// The session lease. If a process crashes, other processes take over its dispatcher role and its jobs after this time.
private let lease = Duration.seconds(3)

private struct Parcel: Codable {
    var shop: String
    var order: Int
}

/// Enqueues a shipping job for each open order, while this process is the elected dispatcher. An order stays in the
/// shop's state machine until it is shipped, so a crash loses no order.
func dispatch(_ store: StoreService) async throws {
    let locks = try await store.client.create("locks", of: Locks.self, lease: lease)
    let parcels = try await store.client.create("parcels", of: Queue.self, lease: lease)
    try await locks.lead("dispatcher") { _ in
        while true {
            for try await tenant in store.keyValue.list(prefix: "tenants/") {
                let shop = tenant.string
                for order in try await store.client.cluster(shop, of: Shop.self).query(Nothing()).open.keys.sorted() {
                    // The deduplication key keeps later scans from enqueuing the same order again.
                    try await parcels.enqueue(json: Parcel(shop: shop, order: order), key: "\(shop)/\(order)")
                }
            }
            try await Task.sleep(for: .milliseconds(500))  // The interval between two scans for open orders.
        }
    }
}

/// Processes shipping jobs. Every process runs this loop. If a worker crashes, the queue redelivers its job, and the
/// shop's state machine rejects a second shipment of the same order.
func ship(_ store: StoreService) async throws {
    for try await job in try await store.client.create("parcels", of: Queue.self, lease: lease).jobs() {
        let parcel = try job.json(Parcel.self)
        if try await store.client.cluster(parcel.shop, of: Shop.self).process(.ship(order: parcel.order)).reply != nil {
            logger.info("shipped order \(parcel.order) of \(parcel.shop)")
        }
        try await job.settle()
    }
}

/// A service that runs `work` until the process shuts down, and restarts `work` after a failure such as a temporary
/// loss of quorum.
struct Background: Service {
    let store: StoreService
    let work: @Sendable (StoreService) async throws -> Void

    func run() async throws {
        guard try await store.waitUntilReady() else { return }
        while !Task.isShuttingDownGracefully, !Task.isCancelled {
            do { try await work(store) } catch let error as FlotillaError {
                logger.warning("\(error)")
                try await Task.sleep(for: .seconds(1))  // Back off before the restart.
            }
        }
    }
}
