import FlotillaWire
import NIOCore
import NIOPosix

/// Handles one connection to a relay: waits for the hello frame, connects to the node, and forwards the data that
/// `SoakNetwork` does not drop.
final class SoakRelay: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let target: UInt16
    private let network: SoakNetwork
    private var waiting = ByteBuffer()
    private var hasDialled = false
    private var node: (any Channel)?
    private var line = SoakLine(nil)

    init(to target: UInt16, in network: SoakNetwork) {
        self.target = target
        self.network = network
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        waiting.writeImmutableBuffer(Self.unwrapInboundIn(data))
        if hasDialled { return passOn(from: context.channel) }
        do {
            guard let hello = try hello() else { return }
            hasDialled = true
            guard let port = network.admit(context.channel, with: hello, to: target) else {
                return context.close(promise: nil)
            }
            line = network.makeLine(for: context.channel)
            dial(port, for: context.channel)
        } catch { context.close(promise: nil) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        network.remove(context.channel)
        node?.close(promise: nil)
    }

    /// Decodes the connection's hello frame. Returns `nil` while the frame is incomplete.
    private func hello() throws -> Hello? {
        guard let header = try waiting.withUnsafeReadableBytes({ try FrameHeader.load(from: $0, limit: 65_536) }),
            let body = waiting.getSlice(at: FrameHeader.byteCount, length: header.bodyLength)
        else { return nil }
        var reader = WireReader(body)
        return try Hello(from: &reader)
    }

    private func dial(_ port: UInt16, for dialler: any Channel) {
        let dialled = dialler.eventLoop.makeCompletedFuture {
            try SocketAddress(ipAddress: "127.0.0.1", port: Int(port))
        }
        .flatMap { [network] address in
            ClientBootstrap(group: dialler.eventLoop)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(WayBack(to: dialler, in: network))
                    }
                }
                .connect(to: address)
        }
        dialled.assumeIsolated().whenComplete { result in
            guard case .success(let node) = result else { return dialler.close(promise: nil) }
            guard dialler.isActive else { return node.close(promise: nil) }
            self.node = node
            self.passOn(from: dialler)
        }
    }

    private func passOn(from dialler: any Channel) {
        guard let node else { return }
        if network.carries(dialler, .fromDialler, bytes: waiting.readableBytes) {
            line.send(waiting, from: dialler, to: node)
        }
        waiting = ByteBuffer()
    }

    /// Forwards the node's data back to the side that opened the connection.
    private final class WayBack: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let line: SoakLine
        private let dialler: any Channel
        private let network: SoakNetwork

        init(to dialler: any Channel, in network: SoakNetwork) {
            line = network.makeLine(for: dialler)
            self.dialler = dialler
            self.network = network
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let bytes = Self.unwrapInboundIn(data)
            guard network.carries(dialler, .toDialler, bytes: bytes.readableBytes) else { return }
            line.send(bytes, from: context.channel, to: dialler)
        }

        func channelInactive(context: ChannelHandlerContext) {
            if network.carries(dialler, .toDialler) { dialler.close(promise: nil) }
        }
    }
}
