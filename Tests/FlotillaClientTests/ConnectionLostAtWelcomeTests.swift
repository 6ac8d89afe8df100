import Dispatch
import FlotillaTestNode
import FlotillaWire
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a node that completes the handshake, but disconnects before the client has sent the queued requests.
@Suite(.timeLimit(.minutes(1)), .realTime) struct ConnectionLostAtWelcomeTests {
    @Test func `all queued requests complete if the connection closes right after the handshake`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        second.follow { received in if case .hello = received { [.bytes(ByteBuffer())] } else { [] } }
        var welcome = ByteBuffer()
        let identity = Hello.Node(
            id: NodeID(high: 7, low: 2), name: second.name, incarnation: Incarnation(1), address: second.address)
        welcome.writeFrame(.welcome) { Hello(role: .server(identity), features: Hello.nodeFeatures).encode(into: &$0) }
        // Give the client its own event loop, because the test blocks that loop while the nodes keep running.
        let threads = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        var configuration = ClientConfiguration()
        configuration.eventLoopGroup = threads
        let client = try await FlotillaClient.connect(to: [first.address], configuration: configuration)
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<8 {
                group.addTask { _ = try? await client.overview(at: second.address, timeout: .seconds(3)) }
            }
            await second.wait { $0.contains { if case .hello = $0 { true } else { false } } }
            let address = second.address
            var waiting = 0
            while waiting < 8 {
                waiting =
                    (try? await client.onLoop { core, complete in
                        complete(.success(core.link(address, lane: 0).waiting.count))
                    }) ?? 8
            }
            // Block the client's event loop, so that the client sees the `welcome` frame and the disconnect at the same
            // time.
            let isOver = DispatchSemaphore(value: 0)
            client.eventLoop.execute { isOver.wait() }
            await second.broadcast(welcome)
            await second.dropConnections()
            while second.connectionCount > 0 { await Task.yield() }
            isOver.signal()
            // If a request never completes, the suite's time limit fails the test.
            await group.waitForAll()
        }
        await client.shutdown()
        try await threads.shutdownGracefully()
        await first.stop()
        await second.stop()
    }
}
