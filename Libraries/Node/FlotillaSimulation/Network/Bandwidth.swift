import NIOCore

/// A bandwidth limit on the traffic from one host to another, shared by all connections between the two hosts.
struct Bandwidth {
    private let bytesPerSecond: Int
    /// The time at which the last queued packet will have been transmitted.
    private var busyUntil: UInt64 = 0

    init(bytesPerSecond: Int) { self.bytesPerSecond = bytesPerSecond }

    /// Splits bytes into packets that each take at most 10 ms to transmit, and queues them after all earlier packets.
    ///
    /// - Returns: Each packet, with the number of nanoseconds until it has been transmitted.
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
