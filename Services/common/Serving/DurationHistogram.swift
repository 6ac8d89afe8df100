/// Counts the durations of a gateway's requests, for a Prometheus histogram.
package struct DurationHistogram: Sendable {
    private static let bounds = [0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.1, 0.25, 1, 5]

    private var counts = [UInt64](repeating: 0, count: bounds.count + 1)
    private var sum = 0.0

    package init() {}

    package mutating func record(seconds: Double) {
        counts[Self.bounds.firstIndex { seconds <= $0 } ?? Self.bounds.count] += 1
        sum += seconds
    }

    package func write(into text: inout MetricsText, as name: String, help: String, labels: [MetricsText.Label] = []) {
        text.add(name, histogram: help, labels, bounds: Self.bounds, counts: counts, sum: sum)
    }
}
