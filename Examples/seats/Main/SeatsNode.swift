import FlotillaEmbeddedKit
import Foundation
import Logging
import Seats
import ServiceLifecycle
import UnixSignals

/// A node that hosts a member of the store `hall`, which runs the `Seats` state machine.
///
///     seats-node NAME HOST:PORT DIRECTORY [PEER=HOST:PORT …]
@main
struct SeatsNode {
    static func main() async {
        let arguments = CommandLine.arguments.dropFirst()
        guard arguments.count >= 3 else {
            print("usage: seats-node NAME HOST:PORT DIRECTORY [PEER=HOST:PORT …]")
            exit(2)
        }
        do { try await run(arguments) } catch {
            FileHandle.standardError.write(Data("seats-node: \(error)\n".utf8))
            exit(1)
        }
    }

    private static func run(_ arguments: ArraySlice<String>) async throws {
        let (name, address, directory) = (arguments[1], arguments[2], arguments[3])
        let peers = try arguments.dropFirst(3).map { peer in
            let parts = peer.split(separator: "=", maxSplits: 1).map(String.init)
            return (name: try NodeName(parts[0]), address: try NodeAddress(parts.last ?? ""))
        }
        let nodeName = try NodeName(name)
        let store = try StoreService(
            at: address, among: [address] + peers.filter { $0.name != nodeName }.map(\.address.description),
            in: directory, id: "hall", of: Seats.self,
            configure: { node in
                node.name = nodeName
                node.peers = peers
            })
        let services = ServiceGroup(
            services: [store], gracefulShutdownSignals: [.sigterm, .sigint], logger: store.node.logger)
        async let running: Void = services.run()
        FileHandle.standardOutput.write(Data("ready \(name) \(try await store.address())\n".utf8))
        try await running
    }
}
