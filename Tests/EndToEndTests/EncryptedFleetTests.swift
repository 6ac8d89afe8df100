import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import TestSupport
import Testing

/// Tests node processes that use TLS, including changes to certificates and permissions while the nodes run.
@Suite(
    .serialized, .timeLimit(.minutes(4)), .withoutCertificates("its fleets have certificates of their own"),
    .realProcesses)
struct EncryptedFleetTests {
    @Test func `a client or node that loses all permissions is disconnected within 15 seconds`() async throws {
        try await CertificateFolder.with { certificates in
            try certificates.put("client/app write *\nclient/ops admin *\n", "access")
            let access = ["--access-file", certificates.directory("access")]
            try await LocalCluster.with(3, flags: access, ownFlags: certificates.flags) { cluster in
                let ops = try await certificates.client("ops", to: cluster.endpoints)
                let name = try ClusterName("kv")
                _ = try await ops.startCluster(name, machine: "kv", nodes: cluster.names)
                let app = try await certificates.client("app", to: cluster.endpoints)
                let put = KeyValue.Command.put(KeyValue.Key("k"), ByteBuffer(string: "v"), ifIndex: nil)
                _ = try await app.cluster(name, of: KeyValue.self).process(put)

                let (first, third) = (cluster.endpoints[0], try NodeName("n3"))
                _ = try await eventually("n3 up") {
                    try await ops.overview(at: first).peers.contains { $0.name == third && $0.isUp } ? true : nil
                }
                // `connect` returns after the first connection, and only an open connection can be lost.
                _ = try await eventually("three connections") { () -> Bool? in
                    await app.counters().connectionsOpened >= 3 ? true : nil
                }
                try certificates.put("client/ops admin *\nnode/n3 none *\n", "access")
                _ = try await eventually(within: 15, "the end of connections") { () -> Bool? in
                    let isUp = try await ops.overview(at: first).peers.contains { $0.name == third && $0.isUp }
                    let lost = await app.counters().connectionsLost
                    return isUp || lost < 3 ? nil : true
                }
                await #expect {
                    _ = try await certificates.client("app", to: cluster.endpoints)
                } throws: { error in
                    "\(error)".contains("the access file of node n1 gives client/app no permissions")
                }
                await app.shutdown()
                await ops.shutdown()
            }
        }
    }

    @Test func `certificates are renewed and the authority is replaced, and no command fails`() async throws {
        try await CertificateFolder.with { certificates in
            try await LocalCluster.with(3, ownFlags: certificates.flags) { cluster in
                let ops = try await certificates.client("ops", to: cluster.endpoints)
                let name = try ClusterName("kv")
                _ = try await ops.startCluster(name, machine: "kv", nodes: cluster.names)
                await ops.shutdown()
                let (endpoints, isOver) = (cluster.endpoints, Switch())
                defer { isOver.isOn.withLock { $0 = true } }
                let load = Task {
                    var count = 0
                    while !isOver.isOn.withLock({ $0 }) {
                        // Open a new connection for each put, so that the current certificate files are used.
                        let client = try await certificates.client("app", to: endpoints)
                        let put = KeyValue.Command.put(KeyValue.Key("k\(count)"), ByteBuffer(string: "v"), ifIndex: nil)
                        _ = try await client.cluster(name, of: KeyValue.self).process(put)
                        await client.shutdown()
                        count += 1
                    }
                    return count
                }
                for (number, change) in Self.replacement.enumerated() {
                    try await change(certificates)
                    try await certificates.create()
                    for node in cluster.nodes {
                        _ = try await eventually("new certificates of \(node.name)") {
                            node.printed.split(separator: "new connections use the new").count > number + 1 ? true : nil
                        }
                    }
                }
                isOver.isOn.withLock { $0 = true }
                let count = try await load.value
                #expect(count > 0)
            }
        }
    }

    private final class Switch: Sendable {
        let isOn = Mutex(false)
    }

    /// The steps of a CA rotation: trust both authorities, sign with the new authority, and stop trusting the old
    /// authority.
    private static let replacement: [@Sendable (CertificateFolder) async throws -> Void] = [
        { certificates in
            let made = try await run("flotilla", ["certs", "create", certificates.directory("next"), "--client", "x"])
            #expect(made.status == 0, "\(made.error)")
            let both = try certificates.text("authority/ca.crt") + certificates.text("next/authority/ca.crt")
            try certificates.put(both, "authority/ca.crt")
        },
        { certificates in
            let key = certificates.directory("authority/ca.key")
            try FileManager.default.removeItem(atPath: key)
            try FileManager.default.copyItem(atPath: certificates.directory("next/authority/ca.key"), toPath: key)
        },
        { certificates in try certificates.put(certificates.text("next/authority/ca.crt"), "authority/ca.crt") },
    ]

    @Test func `a node with tls accept logs each host that connects unencrypted, only once`() async throws {
        try await CertificateFolder.with { certificates in
            try await LocalCluster.with(1, flags: ["--tls", "accept"], ownFlags: certificates.flags) { cluster in
                for _ in 0..<2 {
                    let shown = try await flotilla("overview", endpoints: cluster.endpointList)
                    #expect(shown.status == 0, "\(shown.error)")
                }
                // Stop the node before reading its output, because it flushes all log lines on exit.
                cluster["n1"].signal(SIGTERM)
                try await cluster["n1"].ended()
                let lines = cluster["n1"].printed.split(separator: "\n").filter {
                    $0.contains("127.0.0.1 connects without")
                }
                #expect(lines.count == 1, "\(lines)")
            }
        }
    }
}
