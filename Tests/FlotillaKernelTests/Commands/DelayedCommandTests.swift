import FlotillaConsensus
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests commands that are delayed because a client writes faster than the leader's disk.
@Suite struct DelayedCommandTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient
    private let numbers: [UInt64]

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", machine: "kv", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
        fleet[1].hasPromptDisk = false
        numbers = [5 << 20, 5 << 20, 1 << 20, 10].flatMap { [client, server] in client.put(ofBytes: $0, to: server.uid)
        }
    }

    private func freeDisk() {
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        fleet.settle()
    }

    @Test func `a later low-priority command does not overtake the delayed commands`() {
        var put = ByteBuffer()
        KeyValue.Command.put(KeyValue.Key("k"), ByteBuffer(), ifIndex: nil).encode(into: &put)
        let low = client.submit([put], priority: .low, to: server.uid)[0]
        freeDisk()
        #expect(client.results[low]?.index == 6)
    }

    @Test func `commands that follow a malformed frame on the same connection are not appended`() {
        client.send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: server.uid, into: &buffer)
                CommandBatch.setCount(1, from: start, in: &buffer)
            }
        }
        client.put(ofBytes: 10, to: server.uid)
        freeDisk()
        #expect(server.core.lastIndex == 5 && server.delayed.isEmpty)
        #expect(fleet[1].kernel.engine.entryMemory.bytes == server.table.byteCount)
    }

    @Test func `commands wait for the disk, and keep their order`() {
        #expect(server.delayed.count == 2)
        freeDisk()
        #expect(numbers.map { client.results[$0]?.index } == [2, 3, 4, 5])
        #expect(client.link.flatMap { fleet[1].kernel.engine.links[$0] }?.openCommandBytes == 0)
    }

    @Test func `delayed commands are rejected when the node stops`() {
        fleet[1].kernel.stop()
        fleet.settle()
        #expect(numbers.map { client.rejections[$0]?.code } == [nil, nil, .shuttingDown, .shuttingDown])
    }
}
