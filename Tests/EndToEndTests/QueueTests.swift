import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import TestSupport
import Testing

/// Tests queues with real node processes, including the delivery of messages to consumers.
@Suite(.serialized, .realProcesses) struct QueueTests {
    @Test func `messages are enqueued, consumed, settled and returned from the command line`() async throws {
        try await LocalCluster.with(3) { cluster in
            func queue(_ arguments: String...) async throws -> ToolResult {
                try await flotilla(arguments + ["--cluster", "jobs"], endpoints: cluster.endpointList)
            }
            let start = try await flotilla(
                "cluster", "start", "jobs", "--machine", "queue", "--members", "n1,n2,n3",
                endpoints: cluster.endpointList)
            #expect(start.status == 0, "\(start.error)")
            for (text, number) in [("one", 1), ("two", 2), ("three", 3)] {
                #expect(try await queue("queue", "enqueue", text).output == "\(number)\n")
            }
            let keyed = try await queue("queue", "enqueue", "four", "--key", "k")
            let again = try await queue("queue", "enqueue", "five", "--key", "k")
            #expect(keyed.output == "4\n" && again.output == "4\n" && again.error.contains("already enqueued"))
            let taken = try await queue("queue", "consume", "--count", "2")
            #expect(taken.output == "1\tone\n2\ttwo\n", "\(taken.error)")
            #expect(try await queue("queue", "status").output.hasPrefix("ready\t4\nheld\t0\n"))
            #expect(try await queue("queue", "settle", "2").status == 0)
            let rest = try await queue("queue", "consume", "--count", "3", "--settle")
            #expect(rest.output == "1\tone\n3\tthree\n4\tfour\n", "\(rest.error)")
            let none = try await queue("queue", "consume", "--timeout", "1")
            #expect(none.status == 1 && none.error.contains("no message"))
            #expect(try await queue("queue", "settle", "2").status == 1)
        }
    }

    @Test func `consuming without settling from the command line does not count as a delivery`() async throws {
        try await LocalCluster.with(1) { cluster in
            func queue(_ arguments: String...) async throws -> ToolResult {
                try await flotilla(["queue"] + arguments + ["--cluster", "jobs"], endpoints: cluster.endpointList)
            }
            let start = try await flotilla(
                "cluster", "start", "jobs", "--machine", "queue", "--set", "deliveries-max=1", "--members", "n1",
                endpoints: cluster.endpointList)
            #expect(start.status == 0, "\(start.error)")
            for text in ["one", "two"] { _ = try await queue("enqueue", text) }
            for _ in 0..<3 { #expect(try await queue("consume", "--count", "2").output == "1\tone\n2\ttwo\n") }
            #expect(try await queue("status").output.hasPrefix("ready\t2\nheld\t0\ndead\t0\n"))
        }
    }

    @Test(.certificates) func `the Jobs example processes each job once`() async throws {
        try await LocalCluster.with(3) { cluster in
            func jobs(_ arguments: String...) async throws -> ToolResult {
                try await run("Jobs", [cluster.endpointList] + arguments)
            }
            let started = try await jobs("start")
            #expect(started.status == 0 && started.output.hasSuffix("is ready\n"), "\(started.error)")
            var files: [String] = []
            for number in 1...5 {
                let file = cluster.directory.appending(path: "file \(number)").path(percentEncoded: false)
                try String(repeating: "word ", count: number).write(toFile: file, atomically: true, encoding: .utf8)
                files.append(file)
            }
            files.append("/there/is/no/such/file")
            let added = try await run("Jobs", [cluster.endpointList, "add"] + files)
            #expect(added.output.split(separator: "\n").count == 6)
            let again = try await jobs("add", files[0])
            #expect(again.output.contains("added before"))
            try await ProgramProcess.Group.with(in: cluster.directory) { programs in
                let worker = try programs.start("Jobs", [cluster.endpointList, "work"])
                _ = try await eventually("nothing is left") {
                    let status = try await cluster.command("queue status --cluster words")
                    return status.output.hasPrefix("ready\t0\nheld\t0\n") ? true : nil
                }
                worker.signal(SIGTERM)
                #expect(try await worker.ended() == 0, "\(worker.printed)")
                for result in (1...5).map({ "\($0) words" }) + ["can't be read"] {
                    #expect(worker.printed.ranges(of: result).count == 1, "\(worker.printed)")
                }
            }
            let dead = try await flotilla("queue", "dead", "--cluster", "words", endpoints: cluster.endpointList)
            #expect(dead.output.contains("/there/is/no/such/file"))
        }
    }

    @Test func `each message is settled exactly once while leaders and a consumer fail`() async throws {
        try await LocalCluster.with(3) { cluster in
            let producer = try await cluster.client(timeout: .seconds(60))
            let name = try ClusterName("jobs")
            _ = try await producer.startCluster(name, machine: "queue", nodes: cluster.names)
            let jobs = producer.cluster(name, of: Queue.self)
            let settled = Settled()
            var clients: [FlotillaClient] = []
            for _ in 0..<2 { clients.append(try await cluster.client(as: .app, timeout: .seconds(60))) }
            let workers = clients.map { client in
                Task { try await work(client.cluster(name, of: Queue.self), settled) }
            }
            // This consumer receives messages but never settles them, so they must be redelivered after it shuts down.
            let idler = try await cluster.client(as: .app, timeout: .seconds(60))
            let idle = try await idler.cluster(name, of: Queue.self).consume(prefetch: 20)
            let adding = Task {
                for number in 1...1_500 { _ = try await jobs.process(.enqueue(ByteBuffer(string: "job \(number)"))) }
            }
            for _ in 0..<3 {
                let leader = try await leaderNode(of: jobs)
                try await cluster[leader].killed()
                try await cluster.restart(leader)
            }
            for try await delivery in idle where delivery.id > 0 { break }
            await idler.shutdown()
            try await adding.value
            _ = try await eventually("all is settled") { () -> Bool? in
                guard case .status(let status) = try await jobs.query(.status) else { return nil }
                return status.ready + status.held == 0 ? true : nil
            }
            // Wait for the workers too, because the queue applies a settlement before the worker receives the reply.
            let texts = try await eventually("the workers have heard it") { () -> [String]? in
                settled.texts.count >= 1_500 ? settled.texts : nil
            }
            #expect(Set(texts) == Set((1...1_500).map { "job \($0)" }))
            #expect(texts.count == 1_500, "each was settled by one consumer, once")
            for client in clients { await client.shutdown() }
            for worker in workers { try await worker.value }
            await producer.shutdown()
        }
    }

    private final class Settled: Sendable {
        private let state = Mutex<[String]>([])
        var texts: [String] { state.withLock { $0 } }
        func add(_ text: String) { state.withLock { $0.append(text) } }
    }

    private func work(_ queue: ClusterClient<Queue>, _ settled: Settled) async throws {
        let consumer = try await queue.consume(prefetch: 50)
        for try await delivery in consumer where try await consumer.settle([delivery.id]) == 1 {
            settled.add(String(buffer: delivery.body))
        }
    }
}
