import Dispatch

/// Keeps a number of requests in flight, and measures the requests that complete after a warm-up.
struct Load: Decodable {
    enum Operation: String, Decodable { case process, query }

    /// The measurements, with the names that `flotilla bench` uses.
    struct Report: Encodable {
        let began: UInt64
        let seconds: Double
        let operations: Int
        let throughput: Double
        let latencyMs: [String: Double]
    }

    static let keys = 10_000

    let operation: Operation
    let inFlight: Int
    let warmUp: Double
    let seconds: Double

    /// Runs the load. A failed request ends the load with the request's error.
    func run(_ request: @escaping @Sendable (_ key: Int) async throws -> Void) async throws -> Report {
        let began = DispatchTime.now().uptimeNanoseconds + UInt64(warmUp * 1e9)
        let window = began..<began + UInt64(seconds * 1e9)
        let latencies = try await withThrowingTaskGroup(of: [UInt32].self) { group in
            for first in 0..<inFlight { group.addTask { try await repeating(request, from: first, during: window) } }
            return try await group.reduce(into: []) { $0 += $1 }.sorted()
        }
        let shares = latencies.isEmpty ? [:] : ["p50": 0.5, "p99": 0.99, "p999": 0.999, "max": 1]
        return Report(
            began: began, seconds: seconds, operations: latencies.count, throughput: Double(latencies.count) / seconds,
            latencyMs: shares.mapValues { Double(latencies[Int($0 * Double(latencies.count - 1))]) / 1e3 })
    }

    /// Returns the latency, in microseconds, of each request that completed during `window`.
    private func repeating(
        _ request: (Int) async throws -> Void, from first: Int, during window: Range<UInt64>
    )
        async throws -> [UInt32]
    {
        var latencies: [UInt32] = []
        var (key, sent) = (first, DispatchTime.now().uptimeNanoseconds)
        while sent < window.upperBound {
            try await request(key % Self.keys)
            let answered = DispatchTime.now().uptimeNanoseconds
            if window.contains(answered) { latencies.append(UInt32(clamping: (answered - sent) / 1_000)) }
            (key, sent) = (key + inFlight, answered)
        }
        return latencies
    }
}
