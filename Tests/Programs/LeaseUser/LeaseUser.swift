import Flotilla
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// A test program that holds locks or processes a queue until it receives SIGTERM.
///
/// Its arguments are its role, its name, the endpoints, the session lease in seconds, and the path of the event file.
@main
struct LeaseUser {
    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count == 6, let lease = Int(arguments[4]) else { throw UsageError() }
        let events = try EventFile(path: arguments[5], writer: arguments[2])
        var configuration = ClientConfiguration()
        configuration.sessionLease = .seconds(lease)
        // Use a timeout that is longer than the injected faults, so that few calls end with an unknown outcome.
        configuration.timeout = .seconds(60)
        let client = try await FlotillaClient.connect(to: arguments[3], configuration: configuration)
        switch arguments[1] {
        case "holder":
            let holder = Holder(locks: try client.locks("locks"), events: events)
            // Run these calls outside the service group, so that only the client's shutdown ends them.
            async let calls: Void = holder.acquireLocks()
            try await serve(holder, with: client)
            try await calls
        case "worker", "leaver":
            let worker = Worker(client: client, leavesAfterEachJob: arguments[1] == "leaver", events: events)
            try await serve(worker, with: client)
        default: throw UsageError()
        }
    }

    private struct UsageError: Error, CustomStringConvertible {
        let description = "usage: LeaseUser holder|worker|leaver NAME ENDPOINTS LEASE-SECONDS EVENT-FILE"
    }

    private static func serve(_ service: some Service, with client: FlotillaClient) async throws {
        let logger = Logger(label: "LeaseUser")
        try await ServiceGroup(services: [client, service], gracefulShutdownSignals: [.sigterm], logger: logger).run()
    }
}
