import Flotilla
import FlotillaEmbedded
import FlotillaKernel
import Foundation

/// A test application with an embedded node, which keeps each tenant's counter in a separate cluster.
///
/// Its arguments are its advertised address, the address to listen on, its data directory, and the addresses of all
/// hosts. It prints `added TENANT SUM` for each acknowledged addition. The variable `TENANT_ZONE` sets its zone.
@main
struct TenantHost {
    /// The number of seconds between new tenants. All hosts read the same clock, so they race to create each tenant's
    /// cluster.
    private static let tenantInterval = 8

    static func main() async throws {
        let arguments = CommandLine.arguments
        let listen = try NodeAddress(arguments[2])
        let store = try StoreService(at: arguments[1], among: Array(arguments[4...]), in: arguments[3]) { node in
            node.listen = listen
            node.kernel.zone = ProcessInfo.processInfo.environment["TENANT_ZONE"] ?? ""
            node.kernel.replaceAfter = .seconds(30)
            node.walFileBytes = 1 << 20
            node.kernel.commandBytes = 65_536
            // Allow long disk stalls, so that a slow disk on a busy test host does not make the node exit.
            node.kernel.diskHangLimit = .seconds(300)
        }
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await store.run() }
            group.addTask { try await serveTenants(store) }
            try await group.next()
            group.cancelAll()
        }
    }

    private static func serveTenants(_ store: StoreService) async throws {
        try await store.waitForLeader()
        say("serving tenants")
        while true {
            let newest = Int(Date().timeIntervalSince1970) / tenantInterval
            // Sometimes choose an older tenant, so that this host also uses clusters that other hosts created while it
            // was down.
            let tenant = "tenant-\(Bool.random() ? newest : Bool.random() ? 0 : newest - .random(in: 1...3))"
            do {
                let counter = try await store.client.create(tenant, machine: "counter", of: Counter.self)
                say("added \(tenant) \(try await counter.add())")
            } catch let error as FlotillaError {
                say("failed \(tenant): \(error)")
            }
            // The pause limits the load.
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    /// Writes a line to standard output without buffering, because the process may be killed at any moment.
    private static func say(_ line: String) {
        FileHandle.standardOutput.write(Data("\(line)\n".utf8))
    }
}
