import Flotilla
import FlotillaNode
import FlotillaWire
import Synchronization
import ThreeNodes

/// Measures what one cluster's slow code does to 16 other clusters, nine locks and six leases.
extension Workers {
    private final class Observations: Sendable {
        let longestPause = Mutex(Duration.zero)
        let held = Atomic(0)
        let lost = Atomic(0)
    }

    static func measurePauses(on nodes: ThreeNodes) async throws {
        let slow = try await nodes.start("sleeper", of: Sleeper.self)
        var counters: [ClusterClient<Counter>] = []
        for number in 0..<12 { counters.append(try await nodes.start("counter", as: "c\(number)", of: Counter.self)) }
        var locks: [ClusterClient<Locks>] = []
        for seconds in [5, 10, 60] {
            locks.append(try await nodes.client.create("locks\(seconds)", of: Locks.self, lease: .seconds(seconds)))
        }
        let tree = try await nodes.start("tree", of: Tree.self)
        for (name, load) in loads(on: slow) {
            let seen = Observations()
            let before = try await terms(on: nodes, except: slow.name)
            try await withThrowingTaskGroup(of: Void.self) { group in
                observe(counters, locks, tree, in: &group, seen)
                while seen.held.load(ordering: .relaxed) < 15 { try await Task.sleep(for: .milliseconds(10)) }
                try await load()
                try await waitForMembers(of: slow, on: nodes)
                group.cancelAll()
            }
            let pause = Int(seen.longestPause.withLock { $0 } / .milliseconds(1))
            let elections = try await terms(on: nodes, except: slow.name) - before
            print(
                "  \(name): longest pause \(pause) ms, \(elections) new terms, \(seen.lost.load(ordering: .relaxed)) locks and leases lost"
            )
        }
    }

    private static func loads(on slow: ClusterClient<Sleeper>) -> [(String, @Sendable () async throws -> Void)] {
        var loads: [(String, @Sendable () async throws -> Void)] = []
        for milliseconds: Int64 in [1, 20] {
            loads.append(
                (
                    "64 concurrent commands of \(milliseconds) ms",
                    {
                        _ = try await keepBusy(64, until: .now + time) {
                            try await slow.process(milliseconds * 1_000, timeout: timeout)
                        }
                    }
                ))
        }
        for milliseconds: Int64 in [500, 3_000, 15_000] {
            let time = milliseconds * 1_000
            loads.append(("a query of \(milliseconds) ms", { _ = try await slow.query(time, timeout: timeout) }))
            loads.append(("a command of \(milliseconds) ms", { try await slow.process(time, timeout: timeout) }))
            loads.append(
                (
                    "an encoding of \(milliseconds) ms",
                    {
                        try await slow.process(-time, timeout: timeout)
                        try await slow.takeSnapshot(timeout: timeout)
                    }
                ))
        }
        return loads
    }

    /// Adds tasks that write to the counters, and hold the locks and leases, until the group is cancelled.
    private static func observe(
        _ counters: [ClusterClient<Counter>], _ locks: [ClusterClient<Locks>], _ tree: ClusterClient<Tree>,
        in group: inout ThrowingTaskGroup<Void, any Error>, _ seen: Observations
    ) {
        for counter in counters {
            group.addTask {
                while true {
                    // An unstructured task lets the last write finish after the cancellation.
                    let pause = try await Task {
                        try await ContinuousClock().measure { _ = try await counter.add(1, timeout: timeout) }
                    }.value
                    seen.longestPause.withLock { $0 = max($0, pause) }
                    // The writers only detect pauses, and must not be a load themselves.
                    try await Task.sleep(for: .milliseconds(20))
                }
            }
        }
        @Sendable func hold() async throws {
            seen.held.add(1, ordering: .relaxed)
            // Hold the lock or lease until the task is cancelled.
            try await Task.sleep(for: .seconds(3_600))
        }
        for number in 0..<15 {
            group.addTask {
                do {
                    if number < 9 {
                        try await locks[number % 3].withLock("l\(number)") { _ in try await hold() }
                    } else {
                        try await tree.withLease(.seconds([5, 10, 60][number % 3])) { _ in try await hold() }
                    }
                } catch { if !Task.isCancelled { seen.lost.add(1, ordering: .relaxed) } }
            }
        }
    }

    /// Waits until every member of the slow cluster has applied the cluster's commands.
    private static func waitForMembers(of slow: ClusterClient<Sleeper>, on nodes: ThreeNodes) async throws {
        try await slow.process(0, timeout: timeout)
        for node in nodes.nodes { try await node.query(slow.name, of: Sleeper.self, timeout: timeout) { _, _ in } }
    }

    private static func terms(on nodes: ThreeNodes, except name: ClusterName) async throws -> UInt64 {
        let members = try await nodes.client.overview(at: nodes.addresses[0], timeout: timeout).servers
        return members.filter { $0.cluster != name }.reduce(0) { $0 + $1.value(of: "term") }
    }
}
