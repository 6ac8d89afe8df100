import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

/// Compares the direct answer to a `get` with the general answer.
struct KeyValueFromMemoryTests {
    private let runner = Runner()

    private func entry(_ command: ByteBuffer, at index: LogIndex) -> ByteBuffer {
        var body = ByteBuffer()
        CommandPrefix().encode(into: &body)
        body.writeImmutableBuffer(command)
        let header = EntryHeader(
            kind: .command, bodyLength: UInt32(body.readableBytes), index: index, term: 1, time: 0, bodyChecksum: 0)
        var entry = ByteBuffer(repeating: 0, count: EntryHeader.byteCount)
        entry.withUnsafeMutableReadableBytes { if let base = $0.baseAddress { header.store(to: base) } }
        entry.writeImmutableBuffer(body)
        return entry
    }

    /// Returns the direct answer, or `nil` if there is none.
    private func answer(_ query: ByteBuffer, log: [ByteBuffer?]? = nil) -> ByteBuffer? {
        var buffer = ByteBuffer()
        let isAnswered = MachineHost(runner.machine).answerFromMemory(
            query, entry: { index in (log ?? runner.log)[Int(index.rawValue) - 1].map { entry($0, at: index) } },
            into: &buffer)
        #expect(isAnswered == (buffer.readableBytes > 0))
        return isAnswered ? buffer : nil
    }

    private func get(_ key: String) -> ByteBuffer { encoded(KeyValue.Query.get(KeyValue.Key(key))) }

    @Test(arguments: ["a", "empty", "absent", ""])
    func `the direct answer has the same bytes`(key: String) {
        for (key, value) in [("a", "old"), ("empty", ""), ("a", "new")] { _ = runner.put(key, value) }
        #expect(answer(get(key)) == encoded(runner.ask(.get(KeyValue.Key(key)))))
    }

    @Test func `an entry that is missing, or has another key or length, gives no direct answer`() {
        _ = runner.put("a", "value")
        let others = [("b", "value"), ("a", "longer")].map {
            encoded(KeyValue.Command.put(KeyValue.Key($0), ByteBuffer(string: $1), ifIndex: nil))
        }
        for command in others + [nil] { #expect(answer(get("a"), log: [command]) == nil) }
    }

    @Test func `conditional puts, other queries and malformed queries take the general path`() {
        _ = runner.put("a", "value", ifIndex: .zero)
        var truncated = get("ab")
        truncated.moveWriterIndex(to: truncated.writerIndex - 1)
        for query in [get("a"), encoded(KeyValue.Query.count), truncated, ByteBuffer()] {
            #expect(answer(query) == nil)
        }
    }
}
