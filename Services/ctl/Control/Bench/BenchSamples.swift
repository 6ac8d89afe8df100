import FlotillaCommandLine
import Foundation
import NIOCore

/// The latency of each single operation of a benchmark.
struct BenchSamples: Sendable {
    private var samples: [(start: NIODeadline, microseconds: UInt64)] = []

    mutating func add(_ start: NIODeadline, _ microseconds: UInt64) { samples.append((start, microseconds)) }

    mutating func add(_ other: BenchSamples) { samples += other.samples }

    /// Writes one line per operation to `path`: the start time in nanoseconds on the monotonic clock, and the latency
    /// in microseconds.
    func write(to path: String) throws {
        var text = ""
        for sample in samples { text += "\(sample.start.uptimeNanoseconds) \(sample.microseconds)\n" }
        do { try Data(text.utf8).write(to: URL(filePath: path)) } catch {
            throw ControlFailure(ControlFailure.usage, "can't write \(path): \(error)")
        }
    }
}
