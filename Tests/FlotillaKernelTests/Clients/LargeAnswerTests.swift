import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that query results respect the frame size limit, however much data is requested.
@Suite struct LargeAnswerTests {
    @Test func `many large query results are split into frames within the size limit`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", machine: "kv", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let key = KeyValue.Key("k")
        var put = ByteBuffer()
        KeyValue.Command.put(key, ByteBuffer(repeating: 7, count: 60_000), ifIndex: nil).encode(into: &put)
        client.submit([put], to: server.uid)
        client.ask(KeyValue.Query.get(key), 1_000..<2_000, of: server.uid, .consistent)
        fleet.settle()
        let answered = (1_000..<2_000 as Range<UInt64>).filter { client.results[$0] != nil }
        #expect(answered.count == 1_000)
        #expect(client.longestFrame <= Limits.frameBytes)
        #expect(client.longestFrame < 1 << 20)
    }

    @Test func `the largest value that a command can store can be read back`() throws {
        var configuration = KernelConfiguration()
        configuration.commandBytes = Limits.commandBytesMax
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let key = KeyValue.Key("k")
        // Subtract the command's overhead: one byte for its kind, the key, and two length fields.
        let count = Limits.commandBytesMax - CommandPrefix.shortByteCount - 10
        var put = ByteBuffer()
        KeyValue.Command.put(key, ByteBuffer(repeating: 7, count: count), ifIndex: nil).encode(into: &put)
        #expect(put.readableBytes == Limits.commandBytesMax - CommandPrefix.shortByteCount)
        let stored = client.submit([put], to: server.uid)[0]
        #expect(client.results[stored] != nil)
        client.ask(KeyValue.Query.get(key), 1_000..<1_001, of: server.uid, .consistent)
        fleet.settle()
        #expect(client.results[1_000] != nil, "\(String(describing: client.rejections[1_000]))")
        #expect(client.longestFrame <= Limits.frameBytes)
    }
}
