import Flotilla
import FlotillaNode
import Foundation
import NIOPosix
import ThreeNodes

/// `neighbours [MICROSECONDS [SECONDS]]` measures the command latency of a counter, first alone and then beside several
/// loads on other clusters of the same nodes. In the first load, a state machine takes `MICROSECONDS` for each command.
/// Fifty idle clusters show whether a load causes elections.
@main struct Neighbours {
    /// The thread of the counter's caller, which would otherwise wait behind the tasks of a load in Swift's thread pool.
    static let counterThread = BackgroundThread(name: "counter")
    /// The event loop of the loads' clients, which is separate from the event loop of the counter's client.
    static let floodLoop = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    static func main() async throws {
        let numbers = CommandLine.arguments.dropFirst().map { Int($0) ?? 0 }
        guard numbers.count <= 2, numbers.allSatisfy({ $0 > 0 }) else {
            print("usage: neighbours [MICROSECONDS [SECONDS]]")
            exit(2)
        }
        let (microseconds, seconds) = (numbers.first ?? 1_000, numbers.dropFirst().first ?? 10)
        try await ThreeNodes.run(in: ".bench/neighbours-\(ProcessInfo.processInfo.processIdentifier)") { nodes in
            let slow = try await nodes.start("slow", of: SlowMachine.self)
            let counter = try await nodes.start("counter", of: Counter.self)
            var all = [counter]
            for number in 1...50 {
                all.append(try await nodes.start("counter", as: "idle-\(number)", of: Counter.self))
            }
            let before = try await terms(of: all)
            try await printLatencies(of: counter, seconds, named: "alone")
            let end = ContinuousClock.now + .seconds(seconds)
            async let commands = keepBusy(1_000, until: end) {
                _ = try await slow.process(Int64(microseconds), timeout: .seconds(60))
            }
            try await printLatencies(of: counter, seconds, named: "beside the slow machine")
            print("the slow machine has applied \(try await commands) commands")
            try await measureBesideFloods(of: counter, seconds, on: nodes)
            try await measureBesideLongPuts(counter, seconds, on: nodes)
            let elections = try await terms(of: all) - before
            print("new terms in the other clusters: \(elections)")
        }
    }

    static func measureBesideFloods(
        of counter: ClusterClient<Counter>, _ seconds: Int, on nodes: ThreeNodes
    ) async throws {
        _ = try await nodes.start("tree", of: Tree.self)
        let client = try await floodClient(of: nodes)
        let (tree, value) = (try client.tree("tree"), String(repeating: "v", count: 1_000))
        for group in 0..<300 {
            try await tree.transaction {
                for user in 0..<100 { try $0.put("/users/\(100 * group + user)/profile", value) }
            }
        }
        try await tree.put("/large", String(repeating: value, count: 1_000))
        let leader = try await counter.members().leader.node
        if try await tree.members().leader.node != leader { try await tree.transferLeadership(to: leader) }
        let floods: [(name: String, tasks: Int, call: @Sendable () async throws -> Void)] = [
            ("listings", 300, { for try await _ in tree.list("/users/**") { break } }),
            ("searches", 300, { _ = try await tree.count("/users/*/none") }),
            ("gets of 1 MB", 300, { _ = try await tree.get("/large") }),
            ("small puts", 2_000, { _ = try await tree.put("/small", "v") }),
        ]
        for flood in floods {
            async let calls = keepBusy(flood.tasks, until: .now + .seconds(seconds), flood.call)
            try await printLatencies(of: counter, seconds, named: "beside \(flood.tasks) \(flood.name)")
            print("the tree has answered \(try await calls) of them")
        }
        await client.shutdown()
    }

    static func measureBesideLongPuts(
        _ counter: ClusterClient<Counter>, _ seconds: Int, on nodes: ThreeNodes
    ) async throws {
        _ = try await nodes.start("kv", of: KeyValue.self)
        let client = try await floodClient(of: nodes)
        let store = client.cluster(try ClusterName("kv"), of: KeyValue.self)
        let value = String(repeating: "v", count: 1_000_000)
        async let puts = keepBusy(128, until: .now + .seconds(seconds)) { _ = try await store.put("large", value) }
        try await printLatencies(of: counter, seconds, named: "beside 128 puts of 1 MB")
        print("the store has answered \(try await puts) of them")
        await client.shutdown()
    }

    /// Connects a separate client for a load, so that the counter's replies do not wait behind the load's replies.
    static func floodClient(of nodes: ThreeNodes) async throws -> FlotillaClient {
        var configuration = ClientConfiguration()
        (configuration.timeout, configuration.eventLoopGroup) = (.seconds(60), floodLoop)
        return try await FlotillaClient.connect(to: nodes.addresses, configuration: configuration)
    }

    static func terms(of clusters: [ClusterClient<Counter>]) async throws -> UInt64 {
        var sum: UInt64 = 0
        for cluster in clusters { sum += try await cluster.process(Counter.Command(amount: 0)).term.rawValue }
        return sum
    }

    /// Sends one command after the other, and prints their latencies.
    static func printLatencies(of counter: ClusterClient<Counter>, _ seconds: Int, named name: String) async throws {
        var times: [Duration] = []
        let end = ContinuousClock.now + .seconds(seconds)
        try await withTaskExecutorPreference(counterThread.executor) {
            repeat {
                let start = ContinuousClock.now
                _ = try await counter.process(Counter.Command(amount: 1), timeout: .seconds(60))
                times.append(ContinuousClock.now - start)
            } while ContinuousClock.now < end
        }
        times.sort()
        let shown = [times.count / 2, times.count * 99 / 100, times.count - 1].map { times[$0] / .milliseconds(1) }
        print("\(name): \(times.count) commands,", String(format: "p50 %.1f, p99 %.1f, max %.1f ms", arguments: shown))
    }
}
