import FlotillaTestNode
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import Flotilla

/// Tests lock calls when the cluster does not respond. The error must not suggest that another process holds the lock,
/// because an application would then skip work that no process is doing.
@Suite(.timeLimit(.minutes(1)), .realTime) struct SilentLocksTests {
    /// A switch that makes the test node stop replying to commands.
    private final class Silence: Sendable {
        private let state = Mutex(false)
        var isOn: Bool { state.withLock { $0 } }
        func set(_ isOn: Bool) { state.withLock { $0 = isOn } }
    }

    /// Runs a test with two clients of a scripted node that acts as the leader of a lock cluster.
    private func withLocks(_ body: (TestCluster, Silence, [FlotillaClient]) async throws -> Void) async throws {
        let node = try await TestNode.start("n1")
        let cluster = try TestCluster("locks", machine: "locks", on: [node])
        let (leads, silence) = (cluster.leads(Locks()), Silence())
        node.follow { received in silence.isOn && !received.commands.isEmpty ? [] : leads(received) }
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(2)
        var clients: [FlotillaClient] = []
        for _ in 0..<2 {
            clients.append(try await FlotillaClient.connect(to: "\(node.address)", configuration: configuration))
        }
        let result: Result<Void, any Error>
        do { result = .success(try await body(cluster, silence, clients)) } catch { result = .failure(error) }
        for client in clients { await client.shutdown() }
        await node.stop()
        try result.get()
    }

    @Test func `a lock attempt on an unresponsive cluster fails with noLeader, and not with timeout`() async throws {
        try await withLocks { _, silence, clients in
            silence.set(true)
            let locks = try clients[0].locks("locks")
            let error = await failure { try await locks.withLock("a", waiting: .zero) { _ in } }
            #expect(error?.code == .noLeader && error?.fate == .notApplied)
        }
    }

    @Test func `a waiting lock attempt fails with noLeader if the cluster stops responding`() async throws {
        try await withLocks { cluster, silence, clients in
            let (locks, elsewhere) = (try clients[0].locks("locks"), try clients[1].locks("locks"))
            let node = cluster.nodes[0]
            let error = try await locks.withLock("a") { _ -> FlotillaError? in
                async let refusal = failure { try await elsewhere.withLock("a", waiting: .seconds(1)) { _ in } }
                await node.wait { $0.flatMap(\.commands).count == 2 }
                silence.set(true)
                // Send a `deposed` event. The client then requests the lock again, because it may have missed a grant.
                var deposed = ByteBuffer()
                deposed.writeFrame(.sessionEvents) { buffer in
                    SessionEvents(server: cluster.uid(node), session: SessionID(2), events: [.deposed])
                        .encode(into: &buffer)
                }
                await node.broadcast(deposed)
                let error = await refusal
                silence.set(false)
                return error
            }
            #expect(error?.code == .noLeader && error?.fate == .notApplied)
        }
    }
}
