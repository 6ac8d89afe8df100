import FlotillaEmbedded
import Logging
import ServiceLifecycle

/// What the program does while its node runs.
struct Reception: Service {
    let store: StoreService

    func run() async throws {
        try await store.waitForLeader()
        let rooms = store.cluster(of: Rooms.self)
        let isFirst = try await rooms.process(.book("12", by: "Anna"), timeout: .seconds(30)).reply
        let isSecond = try await rooms.process(.book("12", by: "Ben"), timeout: .seconds(30)).reply
        let guest = try await rooms.query("12", consistency: .consistent, timeout: .seconds(30))
        let booked = try await store.node.query(store.id, of: Rooms.self) { rooms, _ in rooms.guests.count }
        print("rooms", isFirst, isSecond, guest ?? "nobody", booked)

        let bills = try await store.client.create("bills", machine: "kv", of: KeyValue.self, timeout: .seconds(30))
        try await bills.put("12", "paid", timeout: .seconds(30))
        print("bills", try await bills.get("12", timeout: .seconds(30))?.string ?? "nothing")
    }
}

// An application of release 0.2 with a node in its process. Its arguments are the node's address and data directory.
let arguments = CommandLine.arguments
var logger = Logger(label: "hotel", factory: StreamLogHandler.standardError(label:))
logger.logLevel = .warning
var machines = MachineRegistry.shipped
machines.register(Rooms.self, as: "rooms")
let store = try StoreService(
    at: arguments[1], among: [arguments[1]], in: arguments[2], id: "hotel", machine: "rooms", machines: machines,
    logger: logger
) { configuration in
    configuration.walPreparedFiles = 1
}
let services = ServiceGroupConfiguration(
    services: [
        ServiceGroupConfiguration.ServiceConfiguration(service: store),
        ServiceGroupConfiguration.ServiceConfiguration(
            service: Reception(store: store), successTerminationBehavior: .gracefullyShutdownGroup),
    ], logger: logger)
try await ServiceGroup(configuration: services).run()
