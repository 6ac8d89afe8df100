import Flotilla
import FlotillaWire
import Foundation
import NIOCore
import NIOPosix
import ThreeNodes

/// `workers [overhead] [latency] [scaling] [share] [pauses]` measures state machines with and without worker threads.
@main struct Workers {
    static let time = Duration.seconds(3)
    static let timeout = Duration.seconds(90)

    static func main() async throws {
        let parts: KeyValuePairs<String, @Sendable (ThreeNodes) async throws -> Void> = [
            "overhead": measureOverhead, "latency": measureLatency, "scaling": measureScaling, "share": measureShare,
            "pauses": measurePauses,
        ]
        let chosen = CommandLine.arguments.dropFirst()
        guard Set(chosen).isSubset(of: parts.map(\.key)) else {
            print("usage: workers [overhead] [latency] [scaling] [share] [pauses]")
            exit(2)
        }
        var machines = MachineRegistry.shipped
        machines.register(Sleeper.self, as: "sleeper")
        for (name, measure) in parts where chosen.isEmpty || chosen.contains(name) {
            for threads in ["overhead", "share"].contains(name) ? [8] : [0, 8] {
                print("\(name), with \(threads) worker threads")
                let directory = ".bench/workers-\(ProcessInfo.processInfo.processIdentifier)"
                try await ThreeNodes.run(in: directory, machines: machines, machineThreads: threads) { nodes in
                    // The nodes first fill their write-ahead log files with zeros.
                    try await Task.sleep(for: .seconds(2))
                    try await measure(nodes)
                }
            }
        }
    }

    /// Sends a trivial command of an application to `nodes` and to nodes without workers in turn.
    static func measureOverhead(on nodes: ThreeNodes) async throws {
        try await ThreeNodes.run(in: ".bench/no-workers-\(ProcessInfo.processInfo.processIdentifier)") { others in
            let counters = try await [
                others.start("counter", of: Counter.self), nodes.start("counter", of: Counter.self),
            ]
            // The second fleet also fills its write-ahead log files first.
            try await Task.sleep(for: .seconds(2))
            var times: [[Duration]] = [[], []]
            for round in 0..<10_000 {
                let side = round / 100 % 2
                times[side].append(try await ContinuousClock().measure { _ = try await counters[side].add(1) })
            }
            let medians = times.map { $0.sorted()[$0.count / 2] / .milliseconds(1) }
            print(String(format: "  p50 %.3f ms without workers, and %.3f ms with workers", arguments: medians))
        }
    }

    /// Measures a trivial command of an application, alone and beside slow commands and queries.
    static func measureLatency(on nodes: ThreeNodes) async throws {
        let slow = try await nodes.start("sleeper", of: Sleeper.self)
        let counter = try await nodes.start("counter", of: Counter.self)
        let loads: KeyValuePairs<String, @Sendable () async throws -> Void> = [
            "alone": { try await Task.sleep(for: .milliseconds(100)) },
            "beside commands of 100 ms": { try await slow.process(100_000, timeout: timeout) },
            "beside queries of 100 ms": { _ = try await slow.query(100_000, timeout: timeout) },
        ]
        for (name, load) in loads {
            let end = ContinuousClock.now + time
            async let calls = keepBusy(2, until: end, load)
            var times: [Duration] = []
            while .now < end {
                times.append(try await ContinuousClock().measure { _ = try await counter.add(1, timeout: timeout) })
            }
            _ = try await calls
            times.sort()
            let shown = [times.count / 2, times.count * 99 / 100].map { times[$0] / .milliseconds(1) }
            print("  \(name):", String(format: "p50 %.3f, p99 %.2f ms", arguments: shown))
        }
    }

    static func measureScaling(on nodes: ThreeNodes) async throws {
        var clusters: [ClusterClient<Sleeper>] = []
        for number in 0..<8 { clusters.append(try await nodes.start("sleeper", as: "s\(number)", of: Sleeper.self)) }
        for count in [1, 8] {
            let start = ContinuousClock.now
            let done = try await withThrowingTaskGroup(of: Int.self) { group in
                for cluster in clusters.prefix(count) {
                    group.addTask {
                        try await keepBusy(16, until: start + time) {
                            try await cluster.process(2_000, timeout: timeout)
                        }
                    }
                }
                return try await group.reduce(0, +)
            }
            print(
                "  \(count) clusters, 2 ms per command: \(Int(Double(done) / ((.now - start) / .seconds(1)))) per second"
            )
        }
    }

    /// Measures the event loop's share of one node's processor time.
    static func measureShare(on nodes: ThreeNodes) async throws {
        let slow = nodes.client.cluster(try ClusterName("slow"), running: "slow", of: SlowMachine.self)
        _ = try await nodes.client.startCluster(slow.name, machine: "slow", nodes: [try NodeName("n1")])
        try await slow.openSession()
        for sessions in [0, 9_999] {
            let channel = try await open(sessions, of: slow, at: nodes.addresses[0], nodes.client)
            let before = try threadTimes()
            _ = try await keepBusy(64, until: .now + time) { try await slow.process(1_000, timeout: timeout) }
            let after = try threadTimes()
            let (loop, others) = (after.loops - before.loops, after.others - before.others)
            print(
                "  \(sessions + 1) sessions:",
                String(format: "the event loop uses %.1f%%", 100 * loop / (loop + others)))
            try await channel.close()
        }
    }

    /// Opens sessions on one connection, because a client opens only one session.
    private static func open(
        _ sessions: Int, of cluster: ClusterClient<SlowMachine>, at address: NodeAddress, _ client: FlotillaClient
    ) async throws -> any Channel {
        let uid = try await cluster.members().configuration.members[0].uid
        func lastIndex() async throws -> UInt64 {
            try await client.overview(at: address).servers.first { $0.uid == uid }?.value(of: "applied_index") ?? 0
        }
        let last = try await lastIndex()
        var frames = ByteBuffer()
        frames.writeFrame(.hello) { Hello(role: .client(1)).encode(into: &$0) }
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(host: address.host, port: Int(address.port)).get()
        try await channel.writeAndFlush(frames)
        let end = ContinuousClock.now + .seconds(20)
        let request = ClientRequest.openSession(uid, home: nil, timeoutMilliseconds: 10_000)
        // Each session is one entry. A leader rejects the requests that exceed its backlog.
        while case let missing = sessions - Int(try await lastIndex() - last), missing > 0 {
            guard .now < end else { throw FlotillaError(.timeout, "\(missing) sessions were not opened") }
            frames.clear()
            for number in 1...UInt64(min(missing, 1_000)) {
                frames.writeFrame(request.frameType, correlation: number) { request.encodeBody(into: &$0) }
            }
            try await channel.writeAndFlush(frames)
            // Nothing reads the responses, so give the leader time to append the entries before counting them.
            try await Task.sleep(for: .milliseconds(100))
        }
        return channel
    }

    /// Returns the processor time of the nodes' event loops and of their other threads. Needs Linux.
    private static func threadTimes() throws -> (loops: Double, others: Double) {
        var times = (loops: 0.0, others: 0.0)
        for thread in try FileManager.default.contentsOfDirectory(atPath: "/proc/self/task") {
            // A thread may have ended in the meantime.
            let texts = ["comm", "schedstat"].map {
                (try? String(contentsOfFile: "/proc/self/task/\(thread)/\($0)", encoding: .utf8)) ?? ""
            }
            let time = Double(texts[1].prefix { $0 != " " }) ?? 0
            if texts[0].hasPrefix("NIO-ELT") { times.loops += time }
            if texts[0].hasPrefix("flotilla-") { times.others += time }
        }
        return times
    }
}

extension NodeOverview.Server {
    func value(of name: String) -> UInt64 { values.first { $0.name == name }?.value ?? 0 }
}
