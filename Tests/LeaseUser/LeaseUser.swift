import Flotilla
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// A program that holds locks or works on a queue until it gets SIGTERM.
///
/// Its arguments are its role, its name, the endpoints, the lease in seconds, and the file of events.
@main
struct LeaseUser {
    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count == 6, let lease = Int(arguments[4]) else { throw UsageError() }
        let events = try EventFile(path: arguments[5], writer: arguments[2])
        var configuration = ClientConfiguration()
        configuration.sessionLease = .seconds(lease)
        // Calls outlast the faults, so that few outcomes are unknown.
        configuration.timeout = .seconds(60)
        let client = try await FlotillaClient.connect(to: arguments[3], configuration: configuration)
        switch arguments[1] {
        case "holder":
            let holder = Holder(locks: try client.locks("locks"), events: events)
            // These calls are outside the group. So only the shutdown of the client ends them.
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
