import CFlotilla
import FlotillaMemory
import FlotillaWire
import ServiceLifecycle
import Synchronization

/// Shares `memory-max-bytes` among the buffers of all stores, and gives free memory back to the system.
final class GatewayMemory: Service {
    /// The limit of all buffers together. While an answer is converted and sent, it takes up to five times its length.
    let bufferLimit: Int
    private let limit: Int?
    private let used = Atomic(0)

    init(limit: Int?) {
        self.limit = limit
        bufferLimit = limit.map { $0 / 6 } ?? .max
    }

    /// Counts bytes, even if they don't fit. A 16th of the limit is reserved for stores that hold little, so that a busy
    /// store can't block them.
    ///
    /// - Parameter held: what their store holds with them.
    /// - Returns: whether they fit.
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
