import CFlotilla
import Flotilla
import FlotillaServing
import NIOCore
import Synchronization

/// The gateway's metrics and buffer usage for one store.
final class StoreMeter: Sendable {
    private struct Counts {
        /// The number of finished calls, indexed by gRPC status code.
        var calls = [UInt64](repeating: 0, count: 17)
        var durations = DurationHistogram()
    }

    /// The gRPC status codes whose counters are exported even while they are zero, so that Prometheus sees their first
    /// increase.
    private static let usualCodes = [0, 4, 8, 13, 14]

    let memory: GatewayMemory
    let bufferLimit: Int
    let bufferBytes = Atomic(0)
    let connections = Atomic(0)
    let watches = Atomic(0)
    let compactedWatches = Atomic(0)
    private let counts = Mutex(Counts())

    init(bufferLimit: Int, in memory: GatewayMemory) {
        self.memory = memory
        self.bufferLimit = min(bufferLimit, memory.bufferLimit)
    }

    /// Whether the store buffers so little data that range reads of several pages can run without waiting for the
    /// `StoreLink.longRanges` semaphore.
    var isNearlyEmpty: Bool { bufferBytes.load(ordering: .relaxed) < min(bufferLimit / 16, 16 << 20) }

    /// Records the status code and the duration of a finished call.
    ///
    /// - Parameter head: The call's metadata, or `nil` if the request failed before a call was identified.
    func noteEnd(of head: CallHead?, with error: EtcdError?) {
        let code = error.map { head?.counted($0) ?? $0 }?.code.rawValue ?? 0
        let seconds = head.flatMap {
            $0.method.mayWait ? nil : Double((NIODeadline.now() - $0.start).nanoseconds) / 1e9
        }
        counts.withLock { counts in
            counts.calls[code] += 1
            if let seconds { counts.durations.record(seconds: seconds) }
        }
    }

    /// Returns the text of the `/metrics` page for the given stores.
    static func text(of tenants: [Tenant], as format: MetricsText.Format) -> String {
        var text = MetricsText(format)
        text.addStartTime()
        // Omit the metric if the resident size is unknown, as on a system without /proc.
        if case let resident = flotilla_resident_bytes(), resident > 0 {
            text.add("process_resident_memory_bytes", .gauge, "Memory of the gateway.", [], Double(resident))
        }
        for tenant in tenants { tenant.meter.write(into: &text, [("cluster", "\(tenant.name)")]) }
        return text.text
    }

    private func write(into text: inout MetricsText, _ labels: [MetricsText.Label]) {
        let counts = counts.withLock { $0 }
        for (code, count) in counts.calls.enumerated() where count > 0 || Self.usualCodes.contains(code) {
            text.add(
                "flotilla_etcd_calls_total", .counter, "Calls that have ended, by gRPC code.",
                labels + [("code", "\(code)")], Double(count))
        }
        counts.durations.write(
            into: &text, as: "flotilla_etcd_call_seconds",
            help: "Duration of calls, without streams and waits for locks.", labels: labels)
        func add(_ name: String, _ kind: MetricsText.Kind, _ help: String, _ value: borrowing Atomic<Int>) {
            text.add("flotilla_etcd_" + name, kind, help, labels, Double(value.load(ordering: .relaxed)))
        }
        add("connections", .gauge, "Open connections of clients.", connections)
        add("watches", .gauge, "Open watches.", watches)
        add("compacted_watches_total", .counter, "Watches that ended because of a compaction.", compactedWatches)
        add("buffer_bytes", .gauge, "Requests, watches and unsent answers in memory.", bufferBytes)
    }
}
