import FlotillaEmbedded
import Logging
import ServiceLifecycle

private let logger = Logger(label: "shop")
/// If a process dies, its election and its jobs go to another one after this time.
private let lease = Duration.seconds(3)

private struct Parcel: Codable {
    var shop: String
    var order: Int
}

/// The elected process queues a job for each open order. The shop itself keeps the order, so a crash loses none.
func dispatch(_ store: StoreService) async throws {
    let locks = try await store.client.create("locks", of: Locks.self, lease: lease)
    let parcels = try await store.client.create("parcels", of: Queue.self, lease: lease)
    try await locks.lead("dispatcher") { _ in
        while true {
            for try await tenant in store.keyValue.list(prefix: "tenants/") {
                let shop = tenant.string
                for order in try await store.client.cluster(shop, of: Shop.self).query(Nothing()).open.keys.sorted() {
                    // With a key, the queue takes the job only once.
                    try await parcels.enqueue(json: Parcel(shop: shop, order: order), key: "\(shop)/\(order)")
                }
            }
            try await Task.sleep(for: .milliseconds(500))  // The interval between two scans for open orders.
        }
    }
}

/// Every process works on jobs. A job comes again if its worker dies, and the shop then refuses to ship it twice.
func ship(_ store: StoreService) async throws {
    for try await job in try await store.client.create("parcels", of: Queue.self, lease: lease).jobs() {
        let parcel = try job.json(Parcel.self)
        if try await store.client.cluster(parcel.shop, of: Shop.self).process(.ship(order: parcel.order)).reply != nil {
            logger.info("shipped order \(parcel.order) of \(parcel.shop)")
        }
        try await job.settle()
    }
}

/// Runs work until the process shuts down. Starts it again after a failure, such as a time without a majority.
struct Background: Service {
    let store: StoreService
    let work: @Sendable (StoreService) async throws -> Void

    func run() async throws {
        guard try await store.waitUntilReady() else { return }
        while !Task.isShuttingDownGracefully, !Task.isCancelled {
            do { try await work(store) } catch let error as FlotillaError {
                logger.warning("\(error)")
                try await Task.sleep(for: .seconds(1))  // A back-off.
            }
        }
    }
}
