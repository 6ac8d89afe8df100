import FlotillaClient
import FlotillaMachine
import FlotillaNode
import FlotillaWire
import Foundation
import Logging
import NIOCore
import TestSupport
import Testing

/// A test state machine that adds each command to a sum, and calls the handler `ring` with the new sum. Its settings
/// contain the initial sum.
private struct Bell: StateMachine {
    var sum: Int64

    init(configuration: MachineConfiguration) throws { sum = try Int64(wholePiece: configuration.settings) }

    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum += command
        effects.call("ring", sum)
        return sum
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

@Suite(.timeLimit(.minutes(1)), .realTime) struct StoreMachineTests {
    @Test func `a store's state machine receives its settings, and can call the registered handlers`() async throws {
        let directory = NSTemporaryDirectory() + "flotilla-bell-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var machines = MachineRegistry()
        machines.register(Bell.self, as: "bell")
        var logger = Logger(label: "n1")
        logger.logLevel = .error
        let (rings, heard) = AsyncStream.makeStream(of: ByteBuffer.self)
        let node = try await StoreHost.start(
            in: directory, listen: NodeAddress(host: "127.0.0.1", port: 0), name: try NodeName("n1"),
            id: try ClusterName("tower"), machines: machines, handlers: ["ring": { heard.yield($0.argument) }],
            machine: "bell", settings: ByteBuffer(integer: Int64(40), endianness: .little), timeout: .seconds(20),
            logger: logger)
        let bell = node.store.client.cluster(node.store.id, running: "bell", of: Bell.self)
        #expect(try await bell.process(2).reply == 42)
        var taken = rings.makeAsyncIterator()
        #expect(await taken.next() == ByteBuffer(integer: Int64(42), endianness: .little))
        #expect(
            try await node.node.query(node.store.id, of: Bell.self) { machine, _ in machine.sum } == 42
        )
        try await node.stop()
    }
}
