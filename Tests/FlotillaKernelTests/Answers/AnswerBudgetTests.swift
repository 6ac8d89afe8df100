import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests backpressure on clients that request more results than they read, or more work than the node has time for.
@Suite struct AnswerBudgetTests {
    private static let get = KeyValue.Query.get(KeyValue.Key("k"))
    private let fleet: KernelFleet
    private let busy: HostedServer
    private let quiet: HostedServer
    private var kernel: Kernel { fleet[1].kernel }

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", machine: "kv", on: [1])
        try fleet.start("quiet", on: [1])
        (busy, quiet) = (try #require(fleet.server("c", on: 1)), try #require(fleet.server("quiet", on: 1)))
        fleet.client(of: fleet[1]).put(ofBytes: 400_000, to: busy.uid)
    }

    private func stalledClient(asking count: UInt64) -> TestClient {
        let client = fleet.client(of: fleet[1])
        fleet.setStalled(true, client.link, of: fleet[1])
        client.ask(Self.get, 0..<count, of: busy.uid)
        fleet.settle()
        return client
    }

    @Test func `a client that stops reading uses about a megabyte, and receives all results later`() {
        let client = stalledClient(asking: 50)
        fleet.run(milliseconds: 3_500)
        #expect((1 << 20..<3 << 19).contains(kernel.engine.bytesForAnswers))
        fleet.setStalled(false, client.link, of: fleet[1])
        #expect(client.results.count == 50 && kernel.engine.bytesForAnswers == 0)
    }

    @Test func `many clients that stop reading are disconnected and block no other cluster or command`() {
        let stalled = (0..<80).map { _ in stalledClient(asking: 5) }
        #expect(kernel.engine.bytesForAnswers < 64 << 20)
        let client = fleet.client(of: fleet[1])
        #expect(client.number(client.query(quiet.uid, .consistent)) == 0)
        let put = client.put(ofBytes: 400_000, to: busy.uid)[0]
        client.ask(Self.get, 100..<101, of: busy.uid)
        fleet.settle()
        #expect(client.results[put] != nil && client.results[100] == nil)
        fleet.run(milliseconds: 5_000)
        client.ask(Self.get, 101..<102, of: busy.uid)
        #expect(fleet.run { client.results[101] != nil })
        #expect(kernel.engine.counters.refusedConnections > 0)
        for case let link? in stalled.map(\.link) { fleet.close(link, of: fleet[1]) }
        fleet.run(milliseconds: 50)
        #expect(kernel.engine.bytesForAnswers == 0 && kernel.engine.waitingWork.isEmpty)
    }

    @Test(arguments: [false, true])
    func `a frame's queries see one state unless the client allows separate states`(areSeparate: Bool) {
        let client = stalledClient(asking: 5)
        if areSeparate {
            client.link.flatMap { kernel.engine.links[$0] }?.features = RemoteCapabilities(
                announced: Hello.separateQueriesFeature)
        }
        fleet.client(of: fleet[1]).put(ofBytes: 1, to: busy.uid)
        fleet.setStalled(false, client.link, of: fleet[1])
        let indexes = client.results.values.map(\.index.rawValue).sorted()
        let expected: [UInt64] = areSeparate ? [2, 2, 2, 3, 3] : [2, 2, 2]
        #expect(indexes == expected)
        #expect(client.rejections.values.count { $0.code == .busy } == 5 - expected.count)
    }

    @Test func `queued queries are rejected when their cluster is deleted`() {
        let client = stalledClient(asking: 10)
        fleet.client(of: fleet[1]).ask(.deleteCluster(busy.uid, timeoutMilliseconds: 1_000))
        #expect(fleet.run { busy.isObsolete })
        fleet.setStalled(false, client.link, of: fleet[1])
        #expect(client.results.count == 3 && client.rejections.count == 7 && kernel.engine.bytesForAnswers == 0)
    }

    @Test func `the number of concurrent reads from segments is limited`() async throws {
        let files = try await FleetFiles(fleet)
        kernel.engine.logs.flush(busy, through: busy.core.durableIndex)
        #expect(await files.run { busy.table.byteCount == 0 })
        let clients = (0..<20).map { _ in fleet.client(of: fleet[1]) }
        for client in clients { client.ask(Self.get, 0..<3, of: busy.uid) }
        fleet.settle()
        #expect(fleet[1].jobs.count { if case .lookUp = $0.work { true } else { false } } == 8)
        #expect(await files.run { clients.allSatisfy { $0.results.count == 3 } })
        #expect(kernel.engine.bytesForAnswers == 0)
    }

    @Test func `slow queries and overview requests are spread over many event loop turns`() {
        var time: UInt64 = 0
        kernel.engine.stopwatch = {
            time += 300_000
            return time
        }
        let client = fleet.client(of: fleet[1])
        func turns() -> Int { (1..<1_000).first { _ in !kernel.endTurn() } ?? 0 }
        client.ask(KeyValue.Query.get(KeyValue.Key("absent")), 0..<100, of: busy.uid)
        #expect(turns() >= 15)
        let request = ClientRequest.overview(after: nil, limit: 0)
        for number: UInt64 in 1...100 {
            client.send { $0.writeFrame(request.frameType, correlation: number) { request.encodeBody(into: &$0) } }
        }
        #expect(turns() >= 14)
        fleet.run(milliseconds: 10_100)
        #expect(client.results.count == 100 && client.responses.count == 100)
        #expect(
            kernel.overview().servers.map { $0.values.contains { $0.name == "event_loop_permille" } } == [true, false])
    }

    @Test func `a client with a full send buffer can still retain the log without receiving entries`() {
        let client = stalledClient(asking: 5)
        client.send { buffer in
            buffer.writeFrame(.readLog, correlation: 9) { body in
                ClientRequest.archive(.readLog(busy.uid, from: 1, timeoutMilliseconds: 0)).encodeBody(into: &body)
                body.writeBool(true)
            }
        }
        #expect(busy.log.clients.nextIndexes(at: fleet.now).count == 1)
        fleet.setStalled(false, client.link, of: fleet[1])
        #expect(client.responses[9] == .archive(.log(LogRead(first: 1, committed: 2, entries: ByteBuffer()))))
    }
}
