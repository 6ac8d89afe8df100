import Flotilla
import Foundation
import NIOPosix
import ThreeNodes

/// `trees` benchmarks the tree state machine, first in isolation and then through the SDK on three nodes in this
/// process.
@main struct Trees {
    static let value = ByteBuffer(repeating: 46, count: 256)

    static func main() async throws {
        // Measure the larger tree first, because reusing memory that an earlier run freed would hide its memory use.
        for keys in [1_000_000, 100_000] { try MachineAlone.measure(keys: keys) }
        try await ThreeNodes.run(in: ".bench/trees-\(ProcessInfo.processInfo.processIdentifier)") { nodes in
            let (tree, kv) = (
                try await nodes.start("tree", of: Tree.self), try await nodes.start("kv", of: KeyValue.self)
            )
            try await measureDelay(of: tree)
            for round in 1...3 {
                try await measureQuietWatchers(of: nodes.start("tree", as: "watched-\(round)", of: Tree.self))
            }
            for inFlight in [64, 1_000, 64, 1_000, 64, 1_000] {
                let plain = try await rate(inFlight) { try await kv.put("/bench/\($0)", value) }
                let own = try await rate(inFlight) { try await tree.put("/bench/\($0)", value) }
                print("\(inFlight) in flight: kv \(plain) puts/s, tree \(own), \(100 * own / plain) %")
            }
        }
    }

    static func rate(_ inFlight: Int, _ put: @escaping @Sendable (Int) async throws -> Void) async throws -> Int {
        let (start, end) = (ContinuousClock.now, ContinuousClock.now + .seconds(4))
        let count = try await withThrowingTaskGroup(of: Int.self) { group in
            for task in 0..<inFlight {
                group.addTask {
                    var done = 0
                    while ContinuousClock.now < end {
                        try await put((task + done * inFlight) * 7_919 % 10_000)
                        done += 1
                    }
                    return done
                }
            }
            return try await group.reduce(0, +)
        }
        return Int(Double(count) / ((ContinuousClock.now - start) / .seconds(1)))
    }

    static func measureDelay(of tree: ClusterClient<Tree>) async throws {
        var changes = try await tree.watch("/delay").makeAsyncIterator()
        var delays: [Duration] = []
        for _ in 0..<500 {
            try await tree.put("/delay", value)
            delays.append(try await ContinuousClock().measure { _ = try await changes.next() })
        }
        print("from a put's reply to its watcher: p50 \(delays.sorted()[250].text), p99 \(delays.sorted()[495].text)")
    }

    static func measureQuietWatchers(of tree: ClusterClient<Tree>) async throws {
        let addresses = try await tree.location().configuration.members.map(\.address)
        // Discard the first measurement, which only populates the tree.
        _ = try await rate(64) { try await tree.put("/bench/\($0)", value) }
        let alone = try await rate(64) { try await tree.put("/bench/\($0)", value) }
        // Give the watching clients their own event loop thread. Real watchers are separate processes, and do not share
        // the writer's thread.
        var configuration = ClientConfiguration()
        configuration.eventLoopGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        var clients: [FlotillaClient] = []
        try await withThrowingTaskGroup(of: Void.self) { group in
            for number in 0..<1_000 {
                clients.append(
                    try await FlotillaClient.connect(
                        to: [addresses[number % addresses.count]], configuration: configuration))
                let watch = try await clients[number].cluster(tree.name, of: Tree.self).watch("/quiet/\(number)")
                group.addTask { for try await _ in watch {} }
            }
            let beside = try await rate(64) { try await tree.put("/bench/\($0)", value) }
            print(
                "64 in flight: \(alone) puts/s alone, \(beside) beside 1,000 quiet watchers, \(100 * beside / alone) %")
            group.cancelAll()
        }
        for client in clients { await client.shutdown() }
        try await configuration.eventLoopGroup.shutdownGracefully()
    }
}

extension Duration {
    var text: String { String(format: "%.2f ms", self / .milliseconds(1)) }
}
