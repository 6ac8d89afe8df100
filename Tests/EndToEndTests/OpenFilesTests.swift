import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests a node with a low limit on open files, towards which each connection counts.
@Suite(.serialized, .timeLimit(.minutes(2)), .realProcesses) struct OpenFilesTests {
    /// Opens a TCP connection to a local port without sending anything, and returns its descriptor.
    private func openConnection(to port: UInt16) throws -> Int32 {
        let descriptor = try Sockets.tcp()
        guard Sockets.connect(descriptor, toLoopbackPort: port) else { throw EndToEndError("no connection: \(errno)") }
        return descriptor
    }

    @Test func `idle connections can't use up the file descriptors that a node needs`() async throws {
        try await LocalCluster.with(1) { cluster in
            cluster["n1"].signal(SIGTERM)
            try await cluster["n1"].ended()
            try cluster.begin("n1", launcher: ["sh", "-c", "ulimit -n 128; exec \"$@\"", "sh"])
            try await cluster["n1"].ready()
            let client = try await cluster.client()
            let name = try ClusterName("kv")
            _ = try await client.startCluster(name, machine: "kv", nodes: cluster.names)
            let store = client.cluster(name, of: KeyValue.self)
            var sockets: [Int32] = []
            defer { for socket in sockets { close(socket) } }
            for _ in 0..<200 { sockets.append(try openConnection(to: cluster["n1"].port)) }
            // Take snapshots, because each snapshot makes the node open a new file.
            for number in 0..<20 {
                _ = try await store.process(
                    .put(KeyValue.Key("k\(number)"), ByteBuffer(string: "v"), ifIndex: nil))
                try await store.takeSnapshot()
            }
            #expect(cluster["n1"].isRunning)
            await client.shutdown()
        }
    }
}
