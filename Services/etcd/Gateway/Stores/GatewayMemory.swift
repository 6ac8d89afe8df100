import CFlotilla
import FlotillaMemory
import FlotillaWire
import ServiceLifecycle
import Synchronization

/// Enforces `memory-max-bytes` across the buffers of all stores, and periodically returns free heap memory to the
/// operating system.
final class GatewayMemory: Service {
    /// The limit for the buffers of all stores together, which is a sixth of `memory-max-bytes`. A response needs up to
    /// five times its size while it is converted and sent.
    let bufferLimit: Int
    private let limit: Int?
    private let used = Atomic(0)

    init(limit: Int?) {
        self.limit = limit
        bufferLimit = limit.map { $0 / 6 } ?? .max
    }

    /// Adds `bytes` to the memory that all stores' buffers use, even if the total then exceeds `bufferLimit`. A
    /// sixteenth of that limit is reserved for stores that use little memory, so that a busy store cannot block those
    /// stores.
    ///
    /// - Parameter held: The store's buffer usage, including `bytes`.
    /// - Returns: Whether the total is within the limit. If not, the caller must call `remove`.
    func add(_ bytes: Int, toStoreHolding held: Int) -> Bool {
        let reserve = bufferLimit / 16
        return used.add(bytes, ordering: .relaxed).newValue <= bufferLimit - (held > reserve / 8 ? reserve : 0)
    }

    func remove(_ bytes: Int) { used.subtract(bytes, ordering: .relaxed) }

    func run() async {
        await cancelWhenGracefulShutdown { [self] in
            let start = ContinuousClock.now
            var trimmer = HeapTrimmer(limit: limit)
            // Sleeping fails only when the gateway stops.
            while (try? await Task.sleep(for: .seconds(1))) != nil {
                let resident = Int(clamping: flotilla_resident_bytes())
                if trimmer.isDue(resident: resident, needed: used.load(ordering: .relaxed), at: .now - start) {
                    flotilla_trim_heap()
                }
            }
        }
    }
}
