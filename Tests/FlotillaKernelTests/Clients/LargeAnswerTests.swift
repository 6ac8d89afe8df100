import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel

/// Frames limit answers and replies, however much is requested at once.
@Suite struct LargeAnswerTests {
    @Test func `many large answers come in frames that a client accepts`() throws {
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

    @Test func `the longest value that a command can put is read again`() throws {
        var configuration = KernelConfiguration()
        configuration.commandBytes = Limits.commandBytesMax
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let key = KeyValue.Key("k")
        // Beside the value, the command has a byte for its kind, the key, and two lengths.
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
