import Accounts
import ArgumentParser
import FlotillaEmbeddedKit
import Logging
import ServiceLifecycle
import UnixSignals

/// A node that hosts a member of the cluster `bank`, which stores the accounts.
@main
struct BankNode: AsyncParsableCommand {
    @Option(help: "HOST:PORT of this node.") var at: String
    @Option(parsing: .upToNextOption, help: "HOST:PORT of all nodes.") var among: [String]
    @Option(help: "The directory for this node's data.") var data: String

    func run() async throws {
        let store = try StoreService(at: at, among: among, in: data, id: "bank", of: Accounts.self)
        let logger = Logger(label: "bank")
        try await ServiceGroup(services: [store], gracefulShutdownSignals: [.sigterm, .sigint], logger: logger).run()
    }
}
