import FlotillaTestNode
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import FlotillaControl

@Suite("The bench command", .timeLimit(.minutes(1)), .realTime, .serialized)
struct BenchTests {
    struct Report: Decodable {
        struct Latency: Decodable {
            var p50: Double
            var p90: Double
            var p99: Double
            var p999: Double
            var max: Double
        }
        var throughput: Double
        var latency_ms: Latency
        var errors: Int
        var throttled: Int
        var seconds: Double
        var began: UInt64
        var clusters: Int
        var consistency: String
        var in_flight: Int
        var value_size: Int
    }

    @Test("The report has a throughput and ordered percentiles", arguments: ["put", "get", "mixed"])
    func keyValue(_ mix: String) async throws {
        try await withNode { endpoint, _ in
            let ran = await flotilla(
                "bench", "--mix", mix, "--seconds", "1", "--warm-up", "0.1", "--in-flight", "20", "--connections",
                "2", "--value-size", "16", "--keys", "50", "--output", "json", "--endpoints", endpoint)
            #expect(ran.exitCode == 0)
            let report: Report = try ran.json()
            #expect(report.throughput > 0)
            #expect(report.errors == 0)
            #expect(report.in_flight == 20)
            #expect(report.value_size == 16)
            #expect(report.latency_ms.p50 <= report.latency_ms.p99)
            #expect(report.latency_ms.p99 <= report.latency_ms.max)
        }
    }

    @Test("Reads use the requested consistency level", arguments: ["consistent", "leader", "local"])
    func consistency(_ consistency: String) async throws {
        try await withNode { endpoint, node in
            let begun = NIODeadline.now().uptimeNanoseconds
            let ran = await flotilla(
                "bench", "--mix", "mixed", "--consistency", consistency, "--seconds", "0.2", "--warm-up", "0",
                "--in-flight", "1", "--keys", "5", "--output", "json", "--endpoints", endpoint)
            let report: Report = try ran.json()
            #expect(report.errors == 0)
            #expect(report.consistency == consistency)
            #expect((begun...NIODeadline.now().uptimeNanoseconds).contains(report.began))
            let asked = node.received.compactMap { received in
                if case .queries(_, let consistency, _) = received { "\(consistency)" } else { nil }
            }
            // Even with only one operation in flight, every second operation must be a read.
            #expect(!asked.isEmpty && asked.allSatisfy { $0 == consistency })
        }
    }

    @Test("With --clusters, the load is spread over all numbered clusters")
    func clusters() async throws {
        let node = try await TestNode.start("n1")
        let clusters = try (1...5).map { number in
            var cluster = try TestCluster("many-\(number)", on: [node])
            cluster.id = ClusterID(high: 3, low: UInt64(number))
            return (name: cluster.name, uid: cluster.uid(node), leads: cluster.leadsKeyValue())
        }
        node.follow { received in
            let asked = clusters.first { cluster in
                switch received {
                case .commands(cluster.uid, _), .queries(cluster.uid, _, _), .request(.locate(cluster.name, _, _)),
                    .request(.openSession(cluster.uid, _, _)):
                    true
                default: false
                }
            }
            return (asked ?? clusters[0]).leads(received)
        }
        let ran = await flotilla(
            "bench", "--cluster", "many", "--clusters", "5", "--mix", "mixed", "--connections", "2", "--in-flight", "7",
            "--seconds", "0.3", "--warm-up", "0", "--keys", "10", "--output", "json", "--endpoints",
            node.address.description)
        let targets = node.received.compactMap { received in
            if case .commands(let target, _) = received { target } else { nil }
        }
        await node.stop()
        let report: Report = try ran.json()
        #expect(report.errors == 0 && report.clusters == 5)
        #expect(Set(targets) == Set(clusters.map(\.uid)))
        #expect(await flotilla("bench", "--clusters", "9", "--in-flight", "8").exitCode == 2)
    }

    @Test("With --keys-exist, the keys are not written before the measurement", arguments: [false, true])
    func keysExist(_ exist: Bool) async throws {
        try await withNode { endpoint, node in
            let flags = ["--mix", "get", "--seconds", "0.2", "--warm-up", "0", "--keys", "1", "--endpoints", endpoint]
            _ = await flotilla(["bench"] + flags + (exist ? ["--keys-exist"] : []))
            #expect(node.received.contains { if case .queries = $0 { true } else { false } })
            #expect(node.received.contains { if case .commands = $0 { true } else { false } } == !exist)
        }
    }

    @Test("The mixed workload alternates puts and reads even with one operation in flight")
    func inTurn() async throws {
        try await withNode { endpoint, node in
            let ran = await flotilla(
                "bench", "--mix", "mixed", "--seconds", "0.5", "--warm-up", "0", "--in-flight", "1", "--keys", "1",
                "--endpoints", endpoint)
            #expect(ran.exitCode == 0)
            let reads = node.received.compactMap { received -> Bool? in
                switch received {
                case .commands: false
                case .queries: true
                default: nil
                }
            }
            // Skip the first request, which writes the key before the measurement.
            let measured = reads.dropFirst()
            #expect(measured.contains(true))
            #expect(zip(measured, measured.dropFirst()).allSatisfy { $0 != $1 })
        }
    }

    @Test("With --rate, operations start on schedule, and --samples records each latency")
    func rate() async throws {
        try await withNode { endpoint, _ in
            let file = try TemporaryFile("")
            let ran = await flotilla(
                "bench", "--rate", "200", "--seconds", "0.5", "--warm-up", "0", "--in-flight", "20", "--connections",
                "2", "--samples", file.path, "--output", "json", "--endpoints", endpoint)
            #expect(ran.exitCode == 0)
            let report: Report = try ran.json()
            #expect(report.errors == 0)
            let lines = try String(contentsOfFile: file.path, encoding: .utf8).split(separator: "\n")
            // 100 operations are due. A busy host may not start the last of them, but no operation may start early.
            #expect((2...102).contains(lines.count), "\(lines.count)")
            let starts = lines.compactMap { $0.split(separator: " ").first.flatMap { UInt64($0) } }.sorted()
            #expect(starts.count == lines.count)
            #expect((starts.last ?? 0) - (starts.first ?? 0) <= 500_000_000)
            // Each of the two connections starts one operation every ten milliseconds.
            for (place, start) in starts.enumerated() {
                #expect(start - starts[0] >= UInt64(place / 2) * 9_900_000, "operation \(place) is early")
            }
            #expect(lines.allSatisfy { $0.split(separator: " ").count == 2 })
        }
    }

    @Test("BenchPace schedules operations at equal intervals, even if they are started late")
    func pace() {
        var pace = BenchPace(rate: 100)
        let start = NIODeadline.uptimeNanoseconds(1_000_000_000)
        #expect(pace.due(by: start) == 0)
        pace.begin(at: start)
        #expect(pace.due(by: start) == 1)
        #expect(pace.due(by: start + .milliseconds(45)) == 5)
        #expect(pace.next(after: start + .milliseconds(45)) == start + .milliseconds(50), "five wait for room")
        for place in 0..<5 { #expect(pace.advance() == start + .milliseconds(Int64(place) * 10)) }
        #expect(pace.due(by: start + .milliseconds(45)) == 0)
        #expect(pace.advance() == start + .milliseconds(50))
    }

    @Test("Unaccepted operations are resubmitted first, and results outside the window are not counted")
    func ledger() {
        var ledger = BenchLedger(pace: nil, keepsSamples: false)
        let start = NIODeadline.uptimeNanoseconds(1_000_000_000)
        ledger.begin([0, 1, 2, 3], start..<start + .milliseconds(100))
        let early = start - .milliseconds(10)
        let first = ledger.removeDue(early)
        #expect(first == [0, 1, 2, 3])
        #expect(ledger.removeDue(early) == [])
        ledger.submitted(2, of: first, early)
        ledger.complete(1, early, nil)
        #expect(ledger.tally.completed == 0)
        let second = ledger.removeDue(start)
        #expect(second == [2, 3, 1])
        ledger.submitted(3, of: second, start)
        let end = start + .milliseconds(100)
        ledger.complete(0, start + .milliseconds(1), nil)
        ledger.complete(2, start + .milliseconds(3), nil)
        ledger.complete(3, start + .milliseconds(4), FlotillaError(.busy, "no room"))
        #expect(ledger.tally.completed == 2)
        #expect(ledger.tally.errors == 1)
        #expect(!ledger.isOver(end))
        ledger.complete(1, end, nil)
        #expect(ledger.tally.completed == 2)
        #expect(ledger.removeDue(end) == [])
        #expect(ledger.isOver(end))
    }

    @Test("The command workload requires a counter cluster and sends it commands")
    func command() async throws {
        try await withNode { endpoint, _ in
            let ran = await flotilla("bench", "--mix", "command", "--seconds", "0.1", "--endpoints", endpoint)
            #expect(ran.exitCode == 1)
            #expect(ran.errors.contains("needs 'counter'"))
        }
        try await withNode(machine: "counter", cluster: "tally", { $0.leadsCounter() }) { endpoint, _ in
            let ran = await flotilla(
                "bench", "--mix", "command", "--seconds", "0.2", "--warm-up", "0", "--cluster", "tally", "--endpoints",
                endpoint)
            #expect(ran.exitCode == 0)
            #expect(ran.output.contains("throughput"))
        }
    }

    @Test("Busy rejections are counted as throttled, and the operations still succeed")
    func throttled() async throws {
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { received in
                guard received.commands.count > 4 else { return leads(received) }
                let first = Received.commands(
                    target: cluster.uid(cluster.nodes[0]), items: Array(received.commands.prefix(4)))
                return leads(first) + [
                    cluster.rejections(Array(received.commands.dropFirst(4)), .busy, from: cluster.nodes[0])
                ]
            }
        } _: { endpoint, _ in
            let ran = await flotilla(
                "bench", "--seconds", "0.3", "--warm-up", "0", "--in-flight", "8", "--output", "json", "--endpoints",
                endpoint)
            let report: Report = try ran.json()
            #expect(report.throttled > 0)
            #expect(report.errors == 0)
        }
    }
}
