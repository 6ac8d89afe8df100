import NIOCore

/// The speed of one direction between two hosts. All their connections share it.
struct Bandwidth {
    private let bytesPerSecond: Int
    /// When the last packet will have left.
    private var busyUntil: UInt64 = 0

    init(bytesPerSecond: Int) { self.bytesPerSecond = bytesPerSecond }

    /// Cuts bytes into packets of at most 10 ms, and queues them behind all earlier ones.
    ///
    /// - Returns: each packet, and how many nanoseconds pass until it has left.
    mutating func packets(of bytes: ByteBuffer, at now: UInt64) -> [(bytes: ByteBuffer, wait: UInt64)] {
        var packets: [(bytes: ByteBuffer, wait: UInt64)] = []
        var rest = bytes
        let longest = max(1, bytesPerSecond / 100)
        while rest.readableBytes > 0, let packet = rest.readSlice(length: min(longest, rest.readableBytes)) {
            busyUntil = max(busyUntil, now) + UInt64(packet.readableBytes * 1_000_000_000 / bytesPerSecond)
            packets.append((packet, busyUntil - now))
        }
        return packets
    }
}
