import FlotillaTestNode
import FlotillaWire
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import FlotillaClient
@testable import FlotillaDNS

/// Tests a host name that resolves to several addresses, as `localhost` does for IPv6 and IPv4.
@Suite(.timeLimit(.minutes(1)), .realTime) struct SeveralAddressesTests {
    /// A connection delegate that reports the handshake and the close of a connection as strings.
    private final class Owner: NodeConnectionDelegate {
        private let events: AsyncStream<String>.Continuation

        init(_ events: AsyncStream<String>.Continuation) { self.events = events }

        func connection(_ connection: NodeConnection, welcomedBy node: Hello.Node) {
            events.yield("welcomed by \(node.name)")
        }

        func connection(
            _ connection: NodeConnection, received header: FrameHeader, body: ByteBuffer
        ) throws(WireError) {}

        func connectionReadComplete(_ connection: NodeConnection) {}

        func connectionBecameWritable(_ connection: NodeConnection) {}

        func connectionClosed(_ connection: NodeConnection, error: FlotillaError) {
            events.yield("closed: \(error.message)")
        }
    }

    /// SwiftNIO tries the addresses in turn, each on a separate channel.
    @Test func `a node is reached although nothing listens at the first address of its host name`() async throws {
        let node = try await TestNode.start("n1")
        let port = Int(node.address.port)
        // Put an unusable address first: nothing listens on port 1.
        let addresses = try [1, port].map { try SocketAddress(ipAddress: "127.0.0.1", port: $0) }
        let names = HostNames(lookUp: { _ in .success(addresses) })
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let (events, noted) = AsyncStream.makeStream(of: String.self)
        let owner = try await loop.submit { NIOLoopBound(Owner(noted), eventLoop: loop) }.get()
        loop.execute {
            let connection = NIOLoopBound(
                NodeConnection(
                    number: 1, address: NodeAddress(host: "localhost", port: 0), clientNumber: 1,
                    welcomeTime: .seconds(2), delegate: owner.value),
                eventLoop: loop)
            ClientBootstrap(group: loop)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(connection.value)
                    }
                }
                .connect(toHost: "n1.test", port: port, on: loop, names: names)
                .whenFailure { error in
                    connection.value.connectFailed(FlotillaError(.unreachable, "\(error)"))
                }
        }
        let first = await events.first { _ in true }
        #expect(first == "welcomed by n1")
        withExtendedLifetime(owner) {}
        await node.stop()
    }
}
