import NIOCore

/// One direction of a connection through a relay. It belongs to the event loop of that connection.
final class SoakLine {
    /// How a link between two nodes differs from loopback.
    struct Shape {
        var bytesPerSecond: Int
        var delay: TimeAmount
    }

    private let shape: Shape?
    private var busyUntil = NIODeadline.distantPast

    /// - Parameter shape: `nil` to pass everything on at once.
    init(_ shape: Shape?) { self.shape = shape }

    func send(_ bytes: ByteBuffer, from source: any Channel, to target: any Channel) {
        guard let shape else { return target.writeAndFlush(bytes, promise: nil) }
        // The options fail only on a closed channel. A large buffer would hide the speed from the sender.
        if busyUntil == .distantPast { _ = source.setOption(.socketOption(.so_rcvbuf), value: 128 << 10) }
        busyUntil =
            max(busyUntil, .now()) + .nanoseconds(Int64(bytes.readableBytes * 1_000_000_000 / shape.bytesPerSecond))
        let loop = source.eventLoop.assumeIsolated()
        loop.scheduleTask(deadline: busyUntil + shape.delay) { target.writeAndFlush(bytes, promise: nil) }
        let readsAgain = busyUntil - .milliseconds(20)
        guard readsAgain > .now() else { return }
        _ = source.setOption(.autoRead, value: false)
        loop.scheduleTask(deadline: readsAgain) { [end = busyUntil] in
            if self.busyUntil == end { _ = source.setOption(.autoRead, value: true) }
        }
    }
}
