import Foundation

/// Builds a metrics page in the Prometheus text format or in the OpenMetrics 1.0 format.
///
/// The samples are grouped by metric. The metrics appear in the order in which they were first added.
package struct MetricsText: Sendable {
    /// The exposition format.
    package enum Format: Sendable {
        case prometheus
        case openMetrics

        /// The value of the `Content-Type` header for this format.
        package var contentType: String {
            switch self {
            case .prometheus: "text/plain; version=0.0.4; charset=utf-8"
            case .openMetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8"
            }
        }

        /// Selects the format that a request's `Accept` header asks for. The default is the Prometheus format.
        package init(accept: String?) {
            self = accept?.contains("application/openmetrics-text") == true ? .openMetrics : .prometheus
        }
    }

    /// The type of a metric.
    package enum Kind: String, Sendable {
        case counter
        case gauge
        case histogram
    }

    /// A label's name and value.
    package typealias Label = (name: String, value: String)

    private struct Family: Sendable {
        var kind: Kind
        var help: String
        var samples: [String] = []
    }

    private let format: Format
    private var order: [String] = []
    private var families: [String: Family] = [:]
    /// The name and labels of every sample added so far, for detecting duplicates.
    private var places: Set<String> = []

    /// Creates an empty page in the given format.
    package init(_ format: Format) { self.format = format }

    /// Adds a sample, unless there is one with this name and these labels. Names may come from state machines, and
    /// Prometheus rejects duplicate samples.
    ///
    /// - Parameters:
    ///   - name: the name as Prometheus shows it. A counter's name ends in `_total`.
    ///   - help: the metric's description. Only the first one given for a metric is used.
    package mutating func add(_ name: String, _ kind: Kind, _ help: String, _ labels: [Label] = [], _ value: Double) {
        let place = name + Self.text(labels)
        guard places.insert(place).inserted else { return }
        append(to: name, kind, help, "\(place) \(Self.text(value))")
    }

    /// Adds a histogram.
    ///
    /// - Parameters:
    ///   - bounds: the inclusive upper bound of each bucket, in ascending order.
    ///   - counts: the non-cumulative count of each bucket, followed by the count of values above the last bound.
    package mutating func add(
        _ name: String, histogram help: String, _ labels: [Label] = [], bounds: [Double], counts: [UInt64], sum: Double
    ) {
        var total: UInt64 = 0
        for (position, count) in counts.enumerated() {
            total &+= count
            let bound = position < bounds.count ? Self.text(bounds[position]) : "+Inf"
            let all = labels + [("le", bound)]
            append(to: name, .histogram, help, "\(name)_bucket\(Self.text(all)) \(total)")
        }
        append(to: name, .histogram, help, "\(name)_sum\(Self.text(labels)) \(Self.text(sum))")
        append(to: name, .histogram, help, "\(name)_count\(Self.text(labels)) \(total)")
    }

    /// Adds the time at which this process started. A change of the value shows a restart.
    package mutating func addStartTime() {
        add(
            "process_start_time_seconds", .gauge, "When the process started, in seconds since 1970.", [],
            ServiceProgram.startTime.timeIntervalSince1970.rounded(.down))
    }

    private mutating func append(to name: String, _ kind: Kind, _ help: String, _ sample: String) {
        if families[name] == nil {
            order.append(name)
            families[name] = Family(kind: kind, help: help)
        }
        families[name]?.samples.append(sample)
    }

    /// The complete page, ready to be sent as a response body.
    package var text: String {
        var text = ""
        for name in order {
            guard let family = families[name] else { continue }
            var (shown, kind) = (name, family.kind.rawValue)
            if format == .openMetrics, family.kind == .counter, name.hasSuffix("_total") {
                // OpenMetrics omits `_total` from a counter's family name. If a state machine already has a metric with
                // that shorter name, keep the full name and declare the type as unknown.
                let short = String(name.dropLast("_total".count))
                if families[short] == nil { shown = short } else { kind = "unknown" }
            }
            let help = Self.escaped(family.help, quotes: format == .openMetrics)
            text += "# HELP \(shown) \(help)\n# TYPE \(shown) \(kind)\n"
            for sample in family.samples { text += sample + "\n" }
        }
        if format == .openMetrics { text += "# EOF\n" }
        return text
    }

    private static func text(_ labels: [Label]) -> String {
        guard !labels.isEmpty else { return "" }
        return "{" + labels.map { "\($0.name)=\"\(escaped($0.value, quotes: true))\"" }.joined(separator: ",") + "}"
    }

    private static func text(_ value: Double) -> String {
        if let whole = Int64(exactly: value), abs(whole) < 1 << 53 { return String(whole) }
        return value == .infinity ? "+Inf" : String(value)
    }

    /// Escapes line feeds, backslashes and, if `quotes` is set, double quotes. Works on bytes, because Swift treats a
    /// quote followed by a combining mark as one `Character` that does not equal a quote.
    private static func escaped(_ text: String, quotes: Bool) -> String {
        var bytes: [UInt8] = []
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "\n"): bytes += #"\n"#.utf8
            case UInt8(ascii: "\\"): bytes += #"\\"#.utf8
            case UInt8(ascii: "\"") where quotes: bytes += #"\""#.utf8
            default: bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
