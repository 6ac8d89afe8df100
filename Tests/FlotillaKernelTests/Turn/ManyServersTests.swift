import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests nodes with so many busy members that the kernel prefetches their state, and uses the fast path for members
/// that only process commands.
@Suite struct ManyServersTests {
    private let fleet: KernelFleet
    private let names = (0..<40).map { "c\($0)" }

    init() throws {
        fleet = try KernelFleet(3)
        for name in names { try fleet.start(name, on: [1, 2, 3]) }
    }

    /// Adds one to each counter, and waits for the replies.
    private func addToAll() throws {
        var command = ByteBuffer()
        Counter.Command(amount: 1).encode(into: &command)
        let clients = (1...3).map { fleet.client(of: fleet[$0]) }
        let sent = try names.map { name in
            let leader = try #require(fleet.leader(of: name))
            let uid = try #require(fleet.server(name, on: leader)).uid
            return (client: clients[leader - 1], number: clients[leader - 1].submit([command], to: uid)[0])
        }
        #expect(fleet.run { sent.allSatisfy { $0.client.results[$0.number] != nil } })
    }

    @Test func `members that only apply commands stay on the fast path, and apply all entries`() throws {
        for _ in 0..<3 {
            try addToAll()
            fleet.run(milliseconds: 700)
        }
        try addToAll()
        fleet.settle()
        for name in names {
            let servers = (1...3).compactMap { fleet.server(name, on: $0) }
            #expect(servers.count == 3 && servers.allSatisfy { $0.isPlain && $0.applied == servers[0].core.lastIndex })
        }
    }

    @Test func `a waiting request takes a member off the fast path until the awaited entry is applied`() throws {
        try addToAll()
        let leader = try #require(fleet.leader(of: "c7"))
        let server = try #require(fleet.server("c7", on: leader % 3 + 1))
        let client = fleet.client(of: fleet[leader % 3 + 1])
        let entry = AppliedEntry(index: server.applied + 1, term: server.appliedTerm)
        let waiting = client.ask(.awaitApplied(server.uid, entry, timeoutMilliseconds: 60_000))
        #expect(!server.isPlain && client.response(waiting) == nil)
        try addToAll()
        fleet.settle()
        #expect(client.response(waiting) != nil && server.isPlain)
    }

    @Test func `a lookup through the slot cache does not return a stopped member`() throws {
        try addToAll()
        let uid = try #require(fleet.server("c7", on: 2)).uid
        #expect(fleet[2].kernel.servers[uid] != nil)
        #expect(fleet[2].kernel.stopServer(of: try ClusterName("c7")) == nil)
        fleet.settle()
        #expect(fleet[2].kernel.servers[uid] == nil && fleet[2].kernel.servers[runningOrStopped: uid] != nil)
    }

    @Test(arguments: [FrameType.commands, .appendEntries, .appendReply, .commitNotice])
    func `prefetching stays in bounds for truncated frames and invalid frame lengths`(type: FrameType) throws {
        try addToAll()
        for length in [0, 11, 12, 13, 27, 28, 59, 60, 61, UInt32.max] {
            for arrived in 0...64 {
                var frame = ByteBuffer()
                frame.writeLittle(length)
                frame.writeLittle(type.rawValue)
                frame.writeRepeatingByte(0xff, count: 64)
                frame.moveWriterIndex(to: arrived)
                // An out-of-bounds read would trap here, because the tests are built with assertions.
                fleet[1].kernel.engine.expectServers(ofFrames: frame)
                fleet[1].kernel.engine.prefetcher.advance()
            }
        }
        try addToAll()
    }
}
