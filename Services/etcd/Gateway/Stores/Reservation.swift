import Synchronization

/// The bytes that one call holds of its store's `buffer-max-bytes`, and of the gateway's memory.
/// They are returned when it is released.
final class Reservation: Sendable {
    /// What a call counts by itself, with a short answer.
    static let callBytes = 4 << 10

    private let meter: StoreMeter
    private let bytes = Atomic(0)

    /// - Throws: `tooManyRequests` if there is no room for a call.
    init(of meter: StoreMeter, bytes: Int = callBytes) throws {
        self.meter = meter
        try add(bytes)
    }

    deinit { remove(bytes.load(ordering: .relaxed)) }

    /// - Throws: `tooManyRequests`; nothing is added then.
    func add(_ count: Int) throws {
        bytes.add(count, ordering: .relaxed)
        let held = meter.bufferBytes.add(count, ordering: .relaxed).newValue
        guard !meter.memory.add(count, toStoreHolding: held) || held > meter.bufferLimit, count > 0 else { return }
        remove(count)
        throw EtcdError.tooManyRequests
    }

    /// - Throws: `tooManyRequests` if an answer of this length does not fit.
    func checkCapacity(for count: Int) throws {
        guard count > Self.callBytes else { return }
        try add(count)
        remove(count)
    }

    func remove(_ count: Int) {
        bytes.subtract(count, ordering: .relaxed)
        meter.bufferBytes.subtract(count, ordering: .relaxed)
        meter.memory.remove(count)
    }
}
