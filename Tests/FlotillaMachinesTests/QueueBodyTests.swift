import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests bodies that stay in the Raft log.
@Suite struct QueueBodyTests {
    private let long = String(repeating: "x", count: 16 << 10)

    @Test func `the state refers to long bodies, and a snapshot keeps exactly their log entries`() throws {
        var rig = try QueueTests.Rig()
        rig.enqueue(long + "old")
        rig.tell(.versionChanged(from: 0, to: 4))
        let before = try #require(rig.queue.estimatedMemoryBytes)
        rig.enqueue("short", long + "a", long + "b")
        rig.add(long + "c", "d")
        rig.run(.settle([3, 6]))
        #expect(try #require(rig.queue.estimatedMemoryBytes) < before + 1_000)
        try rig.restart()
        #expect(rig.log.keys.sorted() == [5, 6])
        rig.run(.subscribe(prefetch: 9), by: 7)
        let bodies = rig.sent[SessionID(7)]?.map { String(buffer: $0.body) }
        #expect(bodies == [long + "old", "short", long + "b", long + "c"])
    }

    @Test func `attributes reach consumers and listings, and count towards the size`() throws {
        var rig = try QueueTests.Rig.newest { $0.bytesMax = 10 }
        let message = Queue.Submission(ByteBuffer(string: "a"), attributes: ["lang": "é"])
        #expect(rig.run(.add([message, message])) == .full && rig.status?.ready == 0)
        #expect(rig.run(.add([message])) == .added([Queue.Added(id: 1, isNew: true)]) && rig.status?.bytes == 7)
        try rig.restart()
        #expect(rig.messages(.messages([9, 1]))?.map(\.attributes) == [["lang": "é"]])
        rig.run(.subscribe(prefetch: 1), by: 7)
        #expect(rig.sent[SessionID(7)]?.map(\.attributes) == [["lang": "é"]])
    }

    @Test func `a missing body is never replaced, and is sent when the log has it again`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.enqueue(long, "short")
        let log = exchange(&rig.log, with: [2: encoded(Queue.Command.enqueue(ByteBuffer(string: "other")))])
        #expect(rig.messages(.ready(after: 0, limit: 9)) == nil)
        rig.run(.subscribe(prefetch: 9), by: 7)
        #expect(rig.sent[SessionID(7)]?.map(\.id) == [2])
        rig.log = log
        rig.tell(.timeout(try #require(rig.pauses.first)))
        #expect(rig.sent[SessionID(7)]?.map(\.id) == [2, 1, 2] && rig.pauses.count == 1)
    }

    @Test func `a page is limited by the size of the commands that must be read`() throws {
        var rig = try QueueTests.Rig.newest()
        let large = String(repeating: "x", count: 400_000)
        for _ in 0..<3 { rig.add(String(long.prefix(100)), large) }
        rig.run(.settle([2, 4, 6]))
        #expect(rig.page(.ready(after: 0, limit: 9)) == [1, 3])
    }

    @Test func `the delivery of the largest message stays within the size limit`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.run(.enqueue(ByteBuffer(repeating: 1, count: Limits.commandBytesMax - 20)))
        let delivery = try #require(rig.messages(.messages([1])))
        #expect(encoded(Queue.Deliveries(list: delivery)).readableBytes == Limits.commandBytesMax)
    }

    @Test func `a snapshot of version 4 has a fixed encoding, and is rejected if a chunk is missing`() throws {
        var rig = try QueueTests.Rig.newest()
        rig.add("a", "b", long, group: "g")
        rig.add("later", key: "k", delay: 5)
        rig.enqueue("taken", "dead", "ready")
        rig.run(.consume(prefetch: 1, working: 1), by: 7)
        rig.take(1)
        rig.run(.reject([6]))
        rig.run(.changeOptions(Queue.OptionChanges(maximumAgeMilliseconds: 9, labels: ["a": "b"])))
        let stored = try pieces(of: rig.queue.snapshot())
        #expect(
            stored.map { $0.withUnsafeReadableBytes { Checksum.crc32c($0) } } == [
                2_054_252_157, 1_641_168_591, 3_417_560_704,
            ])
        #expect(try pieces(of: restored(stored, as: Queue.self).snapshot()) == stored)
        for missing in 1...2 {
            #expect(throws: WireError.self) { try restored(stored.filter { $0 != stored[missing] }, as: Queue.self) }
        }
    }

    @Test func `only a complete enqueue without a key is recognised`() {
        let plain = Array(buffer: encoded(Queue.Command.enqueue(ByteBuffer(string: "a"))))
        let keyed = Array(buffer: encoded(Queue.Command.enqueue(ByteBuffer(), key: ByteBuffer(string: "k"))))
        let commands: [[UInt8]] = [plain, keyed, plain.dropLast(), plain.dropLast() + [1], []]
        #expect(commands.map { $0.withUnsafeBytes(Queue.recognizesEncoded) } == [true, false, false, false, false])
    }
}
