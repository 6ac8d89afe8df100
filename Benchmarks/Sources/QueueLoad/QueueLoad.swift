import Flotilla
import Foundation
import Synchronization

/// Runs one load on the queue `jobs` through the documented SDK, and prints a report in JSON.
///
/// - `enqueue` and `cycle` run for a number of seconds after a warm-up. A cycle enqueues a message and waits until a
///   worker has it.
/// - `fill` enqueues a number of messages, and `drain` processes that number.
@main struct QueueLoad {
    enum Operation: String { case enqueue, cycle, fill, drain }

    /// The measurements, with the names that `flotilla bench` uses.
    struct Report: Encodable {
        let began: UInt64
        let seconds: Double
        let operations: Int
        let throughput: Double
        let latencyMs: [String: Double]

        init(_ window: Range<UInt64>, operations: Int, latencies: [UInt64] = []) {
            (began, seconds, self.operations) = (window.lowerBound, Double(window.count) / 1e9, operations)
            throughput = Double(operations) / seconds
            let sorted = latencies.sorted()
            let shares = sorted.isEmpty ? [:] : ["p50": 0.5, "p99": 0.99, "p999": 0.999, "max": 1]
            latencyMs = shares.mapValues { Double(sorted[Int($0 * Double(sorted.count - 1))]) / 1e6 }
        }
    }

    private static let warmUpNanoseconds: UInt64 = 1_000_000_000
    private static var now: UInt64 { DispatchTime.now().uptimeNanoseconds }

    let queue: ClusterClient<Queue>
    let inFlight: Int
    let body: ByteBuffer

    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count == 6, let operation = Operation(rawValue: words[2]), let inFlight = Int(words[3]),
            let amount = Double(words[4]), let bytes = Int(words[5]), bytes >= 8
        else {
            let usage = "usage: QueueLoad ENDPOINTS enqueue|cycle|fill|drain IN-FLIGHT SECONDS|MESSAGES BYTES\n"
            FileHandle.standardError.write(Data(usage.utf8))
            exit(2)
        }
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(60)
        let client = try await FlotillaClient.connect(
            to: words[1].components(separatedBy: ","), configuration: configuration)
        let load = Self(
            queue: try client.queue("jobs"), inFlight: inFlight, body: ByteBuffer(repeating: 120, count: bytes))
        let report =
            switch operation {
            case .enqueue: try await load.repeating(for: amount) { _ in try await load.queue.enqueue(load.body) }
            case .cycle: try await load.cycle(for: amount)
            case .fill: try await load.fill(Int(amount))
            case .drain: try await load.drain(Int(amount))
            }
        await client.shutdown()
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        print(String(decoding: try encoder.encode(report), as: UTF8.self))
    }

    /// Repeats a request in `inFlight` tasks, each of which passes its own number.
    private func repeating(
        for seconds: Double, _ request: @escaping @Sendable (Int) async throws -> Void
    ) async throws -> Report {
        let began = Self.now + Self.warmUpNanoseconds
        let window = began..<began + UInt64(seconds * 1e9)
        let latencies = try await withThrowingTaskGroup(of: [UInt64].self) { group in
            for number in 0..<inFlight {
                group.addTask {
                    var (latencies, sent) = ([UInt64](), Self.now)
                    while sent < window.upperBound {
                        try await request(number)
                        let answered = Self.now
                        if window.contains(answered) { latencies.append(answered - sent) }
                        sent = answered
                    }
                    return latencies
                }
            }
            return try await group.reduce(into: []) { $0 += $1 }
        }
        return Report(window, operations: latencies.count, latencies: latencies)
    }

    private func cycle(for seconds: Double) async throws -> Report {
        let arrivals = (0..<inFlight).map { _ in AsyncStream.makeStream(of: Void.self) }
        let worker = Task {
            try await queue.work(concurrency: inFlight) { job in
                arrivals[job.content.getInteger(at: job.content.readerIndex) ?? 0].continuation.yield()
            }
        }
        defer { worker.cancel() }
        return try await repeating(for: seconds) { number in
            var message = body
            message.setInteger(number, at: 0)
            try await queue.enqueue(message)
            for await _ in arrivals[number].stream { break }
        }
    }

    private func fill(_ count: Int) async throws -> Report {
        let began = Self.now
        try await withThrowingDiscardingTaskGroup { group in
            for first in 0..<inFlight {
                group.addTask {
                    for _ in stride(from: first, to: count, by: inFlight) { try await queue.enqueue(body) }
                }
            }
        }
        return Report(began..<Self.now, operations: count)
    }

    /// Measures until the queue reports that it is empty, and checks the number and the sizes of the messages.
    private func drain(_ count: Int) async throws -> Report {
        final class Tally: Sendable { let jobs = Atomic(0) }
        let (began, tally, last) = (Self.now, Tally(), AsyncThrowingStream.makeStream(of: Void.self))
        let worker = Task {
            do {
                try await queue.work(concurrency: inFlight) { job in
                    if job.content != body {
                        last.continuation.finish(throwing: FlotillaError(.malformed, "a wrong body"))
                    }
                    if tally.jobs.add(1, ordering: .relaxed).newValue == count { last.continuation.finish() }
                }
            } catch { last.continuation.finish(throwing: error) }
        }
        defer { worker.cancel() }
        for try await _ in last.stream {}
        while case .status(let status) = try await queue.query(.status), status.ready + status.held > 0 {}
        return Report(began..<Self.now, operations: count)
    }
}
