import Flotilla
import Foundation
import Halls
import ThreeNodes

/// `creation [CLUSTERS...]` measures the latency of `create` on three nodes that already host the given number of
/// clusters, both for an existing cluster and for a new cluster.
@main struct Creation {
    /// The number of sequential `create` calls that are timed for each measurement.
    static let samples = 50
    /// The number of concurrent `create` calls that populate the nodes with clusters before the measurement.
    static let inFlight = 50

    static func main() async throws {
        let numbers = CommandLine.arguments.dropFirst().map { Int($0) ?? 0 }
        guard numbers.allSatisfy({ $0 > 0 }) else {
            print("usage: creation [CLUSTERS...]")
            exit(2)
        }
        print("clusters   exists: p50, max (ms)      new: p50, max (ms)")
        for count in numbers.isEmpty ? [100, 10_000] : numbers {
            try await ThreeNodes.run(in: ".bench/creation-\(ProcessInfo.processInfo.processIdentifier)") { nodes in
                try await fill(nodes.client, with: count)
                let existing = try await measure(nodes.client) { "tenant-\($0 * count / samples)" }
                let new = try await measure(nodes.client) { "new-\($0)" }
                print(
                    String(
                        format: "%8d %14.2f %8.2f %14.2f %8.2f", count, existing[samples / 2], existing[samples - 1],
                        new[samples / 2], new[samples - 1]))
            }
        }
    }

    static func create(_ name: String, with client: FlotillaClient) async throws {
        _ = try await client.create(name, machine: "by-hand", of: HallByHand.self, timeout: .seconds(30))
    }

    static func fill(_ client: FlotillaClient, with count: Int) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for worker in 0..<inFlight {
                group.addTask {
                    for number in stride(from: worker, to: count, by: inFlight) {
                        try await create("tenant-\(number)", with: client)
                    }
                }
            }
        }
    }

    /// Times `samples` calls of `create`, and returns their durations in milliseconds, in ascending order.
    static func measure(_ client: FlotillaClient, name: (Int) -> String) async throws -> [Double] {
        var times: [Double] = []
        for sample in 0..<samples {
            let start = ContinuousClock.now
            try await create(name(sample), with: client)
            times.append((ContinuousClock.now - start) / Duration.milliseconds(1))
        }
        return times.sorted()
    }
}
