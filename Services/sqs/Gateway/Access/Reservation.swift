import NIOCore
import Synchronization

/// The memory that one request holds for its body and its response. The memory is released with this object.
final class Reservation: Sendable {
    /// Each request may hold this much without a reservation. The limit on connections bounds the total.
    private static let freeBytes = 64 << 10
    /// A message is copied this often on its way between JSON and the nodes' protocol.
    private static let copies = 4
    /// The time after which a client that is slow to send or to read loses its connection.
    private static let timeMax = TimeAmount.seconds(60)

    let limit: SharedLimit
    private let tenant: TenantName
    private let channel: (any Channel)?
    private let state = Mutex<(reserved: Int, timer: Scheduled<Void>?)>((0, nil))

    /// - Parameter channel: The connection to close if the memory is held for too long.
    init(in limit: SharedLimit, for tenant: TenantName, on channel: (any Channel)?) {
        (self.limit, self.tenant, self.channel) = (limit, tenant, channel)
    }

    deinit { release() }

    var isEmpty: Bool { state.withLock { $0.reserved == 0 } }

    /// Raises the reservation to what messages of `bytes` bytes need.
    func cover(_ bytes: Int) throws(SQSError) {
        try state.withLock { (state) throws(SQSError) in
            let missing = bytes * Self.copies - Self.freeBytes - state.reserved
            guard missing > 0 else { return }
            guard limit.reserve(missing, for: tenant) else {
                throw SQSError(.serviceUnavailable, "Large messages have reached the gateway's limit buffer-max-bytes.")
            }
            state.reserved += missing
            guard state.timer == nil, let channel else { return }
            state.timer = channel.eventLoop.scheduleTask(in: Self.timeMax) { channel.close(promise: nil) }
        }
    }

    func release() {
        let (reserved, timer) = state.withLock { exchange(&$0, with: (0, nil)) }
        if reserved > 0 { limit.release(reserved, of: tenant) }
        timer?.cancel()
    }
}
