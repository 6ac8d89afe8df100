import FlotillaWire
import NIOCore

/// A simulated client that receives the frames of its connections to nodes, and is notified when a connection closes.
package protocol ClientConnectionOwner: AnyObject {
    /// Called when a complete frame has arrived.
    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection)
    /// Called when the connection could not be established or has been lost.
    func ended(_ connection: ClientConnection)
}

/// A simulated client's connection to one node. The connection dials the node and sends a hello frame before it carries
/// other frames.
package final class ClientConnection: Party {
    package let node: Int
    /// The number that identifies this connection among its owner's connections, or 0 if the owner does not number
    /// them.
    let number: Int
    private unowned let world: World
    private unowned let owner: any ClientConnectionOwner
    /// The role, client or peer, that the connection announces in its hello frame.
    private let role: Hello.Role
    private var end: ConnectionEnd?
    /// Whether the node's welcome frame has arrived. Until then, only the hello frame is sent.
    package private(set) var isReady = false
    package private(set) var isOver = false
    package var isGone: Bool { isOver }
    private var arrived = ByteBuffer()
    private var waiting = ByteBuffer()

    package init(
        from host: Int, to node: Int, owner: any ClientConnectionOwner, world: World, number: Int = 0,
        saying role: Hello.Role = .client(1)
    ) {
        self.node = node
        self.number = number
        self.owner = owner
        self.world = world
        self.role = role
        world.network.dial(from: host, to: node, as: self) { [self] end in dialled(end) }
    }

    private func dialled(_ end: ConnectionEnd?) {
        guard !isOver else { return }
        guard let end else { return over() }
        self.end = end
        var hello = ByteBuffer()
        let features = if case .peer = role { Hello.nodeFeatures } else { Hello.noRoomFeature }
        hello.writeFrame(.hello) { Hello(role: role, features: features).encode(into: &$0) }
        world.network.send(hello, from: end)
    }

    /// Sends frames, or queues them until the node's welcome arrives.
    package func send(_ write: (inout ByteBuffer) -> Void) {
        guard !isOver else { return }
        write(&waiting)
        sendWaiting()
    }

    private func sendWaiting() {
        guard isReady, let end else { return }
        let bytes = waiting
        waiting = ByteBuffer()
        world.network.send(bytes, from: end)
    }

    package func close() {
        guard !isOver else { return }
        isOver = true
        if let end { world.network.close(end) }
    }

    private func over() {
        guard !isOver else { return }
        isOver = true
        owner.ended(self)
    }

    package func received(_ bytes: ByteBuffer, on end: ConnectionEnd) {
        // Drop the bytes that were already read. The owner keeps slices of the buffer, so appending would otherwise
        // copy all earlier frames.
        if arrived.readerIndex > 0 { arrived = arrived.slice() }
        arrived.writeImmutableBuffer(bytes)
        while !isOver, let frame = FrameChaos.nextFrame(of: &arrived) {
            // Simulated clients ignore the notice.
            if frame.type == SlowQueryNotice.frameType { continue }
            let correlation: UInt64 = frame.bytes.getInteger(at: frame.bytes.readerIndex + 8, endianness: .little) ?? 0
            let start = frame.bytes.readerIndex + FrameHeader.byteCount
            guard let type = FrameType(rawValue: frame.type),
                let body = frame.bytes.getSlice(at: start, length: frame.bytes.readableBytes - FrameHeader.byteCount)
            else { return world.fail(.client, "a client was sent a frame of type \(frame.type)") }
            if type == .welcome {
                isReady = true
                sendWaiting()
            } else {
                owner.received(type, correlation: correlation, body: body, on: self)
            }
        }
    }

    package func closed(_ end: ConnectionEnd, reason: String) { over() }
}
