import NIOCore

/// Forwards one direction of a relayed connection, optionally with limited bandwidth and a delay. Must be used only on
/// the connection's event loop.
final class SoakLine {
    /// The simulated bandwidth and one-way delay of a link between two nodes.
    struct Shape {
        var bytesPerSecond: Int
        var delay: TimeAmount
    }

    private let shape: Shape?
    private var busyUntil = NIODeadline.distantPast

    /// Creates a line with the given bandwidth and delay.
    ///
    /// - Parameter shape: `nil` to forward all data immediately.
    init(_ shape: Shape?) { self.shape = shape }

    func send(_ bytes: ByteBuffer, from source: any Channel, to target: any Channel) {
        guard let shape else { return target.writeAndFlush(bytes, promise: nil) }
        // Shrink the receive buffer on first use, because a large buffer would hide the bandwidth limit from the
        // sender. Setting an option fails only on a closed channel, so the result is ignored.
        if busyUntil == .distantPast {
            _ = source.setOption(.socketOption(.so_rcvbuf), value: SocketOptionValue(128 << 10))
        }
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
