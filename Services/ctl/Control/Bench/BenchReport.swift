import FlotillaWire
import Histogram
import NIOCore

/// The lengths of the warm-up and of the measurement, in seconds.
struct BenchTimes: Sendable {
    var warmUp: Double
    var seconds: Double

    /// Returns the measurement window of a benchmark that starts at `now`. The window begins after the warm-up.
    func starting(at now: NIODeadline) -> Range<NIODeadline> {
        let start = now + .nanoseconds(Int64(warmUp * 1e9))
        return start..<(start + .nanoseconds(Int64(seconds * 1e9)))
    }
}

/// The results of one or more benchmark connections during the measurement window.
struct BenchTally: Sendable {
    /// The histogram of latencies in microseconds, from an operation's start to its result.
    var latencies = Histogram<UInt64>(
        lowestDiscernibleValue: 1, highestTrackableValue: 600_000_000, numberOfSignificantValueDigits: .three)
    /// The latency of each operation, if `--samples` is given.
    var samples = BenchSamples()
    var completed: UInt64 = 0
    var errors: UInt64 = 0
    var lastError: FlotillaError?

    mutating func add(_ other: BenchTally) {
        latencies.add(other.latencies)
        samples.add(other.samples)
        completed += other.completed
        errors += other.errors
        lastError = lastError ?? other.lastError
    }
}

/// The results that `flotilla bench` prints.
struct BenchReport: Encodable {
    /// Latency percentiles, in milliseconds.
    struct Latency: Encodable {
        var p50: Double
        var p90: Double
        var p99: Double
        var p999: Double
        var max: Double
    }

    var mix: String
    /// The consistency of the reads.
    var consistency: String
    /// Completed operations per second.
    var throughput: Double
    var latency_ms: Latency
    var operations: UInt64
    var errors: UInt64
    /// The number of operations that a busy node rejected, and that the client then sent again.
    var throttled: UInt64
    var seconds: Double
    /// When the measurement began, by the monotonic clock in nanoseconds.
    var began: UInt64
    var clusters: Int
    var in_flight: Int
    var connections: Int
    var value_size: Int

    init(_ command: BenchCommand, _ tally: BenchTally, throttled: UInt64, began: NIODeadline) {
        func milliseconds(_ percentile: Double) -> Double {
            tally.latencies.totalCount == 0 ? 0 : Double(tally.latencies.valueAtPercentile(percentile)) / 1_000
        }
        mix = command.mix.rawValue
        consistency = "\(command.consistency ?? .consistent)"
        throughput = (Double(tally.completed) / command.seconds * 10).rounded() / 10
        latency_ms = Latency(
            p50: milliseconds(50), p90: milliseconds(90), p99: milliseconds(99), p999: milliseconds(99.9),
            max: milliseconds(100))
        operations = tally.completed
        errors = tally.errors
        self.throttled = throttled
        seconds = command.seconds
        self.began = began.uptimeNanoseconds
        clusters = command.clusters ?? 1
        in_flight = command.inFlight
        connections = command.connections
        value_size = command.valueSize
    }

    /// The report as lines of a table.
    var lines: [String] {
        [
            "mix         \(mix), \(in_flight) in flight over \(connections) connections, \(value_size) bytes",
            "throughput  \(throughput.text(1)) /s in \(seconds.text(1)) s",
            "p50         \(latency_ms.p50.text(3)) ms", "p90         \(latency_ms.p90.text(3)) ms",
            "p99         \(latency_ms.p99.text(3)) ms", "p99.9       \(latency_ms.p999.text(3)) ms",
            "max         \(latency_ms.max.text(3)) ms", "errors      \(errors)", "throttled   \(throttled)",
        ]
    }
}
