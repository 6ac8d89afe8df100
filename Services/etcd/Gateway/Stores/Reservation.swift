import Flotilla
import Synchronization

/// The memory that one call has reserved from its store's `buffer-max-bytes` and from the gateway's overall limit.
/// Releasing the object frees the reservation.
final class Reservation: Sendable {
    /// The initial reservation of a call, which also covers a short response.
    static let callBytes = 4 << 10

    private let meter: StoreMeter
    private let bytes = Atomic(0)
    private let permit = Mutex<HeldPermit?>(nil)

    /// Reserves `bytes` for a new call.
    ///
    /// - Throws: `tooManyRequests` if the store or the gateway is at its memory limit.
    init(of meter: StoreMeter, bytes: Int = callBytes) throws {
        self.meter = meter
        try add(bytes)
    }

    deinit { remove(bytes.load(ordering: .relaxed)) }

    /// Increases the reservation by `count` bytes.
    ///
    /// - Throws: `tooManyRequests` if a memory limit would be exceeded. The reservation is unchanged in that case.
    func add(_ count: Int) throws {
        bytes.add(count, ordering: .relaxed)
        let held = meter.bufferBytes.add(count, ordering: .relaxed).newValue
        guard !meter.memory.add(count, toStoreHolding: held) || held > meter.bufferLimit, count > 0 else { return }
        remove(count)
        throw EtcdError.tooManyRequests
    }

    /// Checks that a response of `count` bytes would fit within the memory limits, without keeping the memory reserved.
    ///
    /// - Throws: `tooManyRequests` if the response does not fit.
    func checkCapacity(for count: Int) throws {
        guard count > Self.callBytes else { return }
        try add(count)
        remove(count)
    }

    /// Keeps a permit for as long as the reservation exists, and releases the permit that was kept before.
    func keep(_ new: HeldPermit?) { permit.withLock { $0 = new } }

    func remove(_ count: Int) {
        bytes.subtract(count, ordering: .relaxed)
        meter.bufferBytes.subtract(count, ordering: .relaxed)
        meter.memory.remove(count)
    }
}

/// A permit of a semaphore, which is taken even if none is free. Releasing the object frees the permit.
final class HeldPermit: Sendable {
    private let semaphore: AsyncSemaphore
    private let number: Int

    init(of semaphore: AsyncSemaphore) { (self.semaphore, number) = (semaphore, semaphore.seize()) }

    deinit { semaphore.release(number) }
}
