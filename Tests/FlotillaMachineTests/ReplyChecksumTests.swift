import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

/// Tests the checksum of replies that members compare to detect divergence. Only the leader stores the replies for
/// clients, and the other members must compute the same checksum without storing them.
@Suite struct ReplyChecksumTests {
    /// Applies `numbers` in batches of `length` entries, and returns the checksum of the replies. Some commands belong
    /// to a session, and one of those is retried.
    private func checksum(of numbers: [Int64], runs length: Int, areKept: Bool) throws -> UInt32 {
        let server = try AdderServer()
        var run = RunBuilder()
        run.append(.sessionRegister)
        var runs: [ByteBuffer] = []
        var done = 0
        for (position, number) in numbers.enumerated() {
            var prefix = CommandPrefix()
            if position % 3 != 0 {
                prefix.session = CommandPrefix.Session(
                    id: 1, serial: UInt64(position), lowestOpenSerial: UInt64(max(1, position - 2)))
            }
            run.append(number, prefix: prefix)
            if position == 4 { run.append(number, prefix: prefix) }
            guard (position + 1) % length == 0 || position + 1 == numbers.count else { continue }
            runs.append(try #require(run.bytes.getSlice(at: done, length: run.bytes.writerIndex - done)))
            done = run.bytes.writerIndex
        }
        var checksum: UInt32 = 0
        for run in runs {
            server.replies?.begin(keepsReplies: areKept, continuing: checksum)
            try server.apply(run)
            #expect(server.replies?.ends.isEmpty == !areKept)
            checksum = server.replies?.checksum ?? 0
        }
        return checksum
    }

    @Test func `the reply checksum does not depend on batching or on whether replies are stored`() throws {
        let numbers = (1...20).map { Int64($0) }
        let expected = try checksum(of: numbers, runs: 20, areKept: true)
        for length in [1, 3, 7, 20] {
            for areKept in [true, false] {
                #expect(try checksum(of: numbers, runs: length, areKept: areKept) == expected)
            }
        }
        #expect(try checksum(of: numbers.reversed(), runs: 20, areKept: true) != expected)
        #expect(try checksum(of: numbers.dropLast(), runs: 20, areKept: false) != expected)
    }
}
