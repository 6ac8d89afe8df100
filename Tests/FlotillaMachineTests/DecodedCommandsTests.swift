import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

/// Tests that a leader applies the commands that it has decoded for validation.
struct DecodedCommandsTests {
    private static let mark = EntryHeader.mark(checkedAt: 0)
    private let server: AdderServer

    init() throws { server = try AdderServer() }

    private func body(_ number: Int64) -> ByteBuffer {
        var body = ByteBuffer()
        CommandPrefix().encode(into: &body)
        number.encode(into: &body)
        return body
    }

    /// Keeps `kept` as the command of an entry that contains `number`. The difference reveals which command is applied.
    private func keep(_ kept: Int64, for number: Int64, at index: UInt64, term: Term = 3, length: Int? = nil) throws {
        let body = body(number)
        let header = EntryHeader(
            kind: .command, bodyLength: UInt32(length ?? body.readableBytes), index: LogIndex(index), term: term,
            time: 0,
            bodyChecksum: body.withUnsafeReadableBytes { Checksum.crc32c($0) })
        try server.machine.check(
            ByteBuffer(integer: kept, endianness: .little), at: 0, isBelowLevel4: false, keepingFor: header)
    }

    private func apply(_ numbers: Int64..., mark: UInt16 = mark) throws -> [Int64?] {
        var run = RunBuilder()
        for number in numbers { run.append(.command, body: body(number), mark: mark) }
        try server.apply(run.bytes)
        return server.numbers
    }

    @Test func `a kept command is not decoded again, and other entries are`() throws {
        try keep(10, for: 1, at: 1)
        try keep(30, for: 3, at: 3)
        #expect(!server.machine.releaseDecodedCommands())
        #expect(try apply(1, 2, 3) == [10, 12, 42])
        #expect(server.machine.releaseDecodedCommands())
    }

    @Test func `a command is not used for an entry with another index, term or content`() throws {
        try keep(10, for: 1, at: 0)
        try keep(20, for: 2, at: 2, term: 2)
        try keep(30, for: 9, at: 3)
        #expect(try apply(1, 2, 3) == [1, 3, 6])
        #expect(server.machine.releaseDecodedCommands())
    }

    @Test func `a command that was validated for another version is decoded again`() throws {
        try keep(10, for: 1, at: 1)
        #expect(try apply(1, mark: EntryHeader.mark(checkedAt: 1)) == [1])
    }

    @Test func `a new role discards the commands`() throws {
        try keep(10, for: 1, at: 1)
        server.machine.entered(.follower, effects: &server.effects)
        #expect(try apply(1) == [1])
    }

    @Test func `commands beyond one mebibyte are not kept`() throws {
        try keep(10, for: 1, at: 1, length: 600_000)
        try keep(20, for: 2, at: 2, length: 600_000)
        #expect(try apply(1, 2) == [10, 12])
    }

    @Test func `the commands stay in order when more are kept than the cache holds`() throws {
        var run = RunBuilder()
        for index in 1...UInt64(5_000) {
            try keep(2, for: 1, at: index)
            run.append(.command, body: body(1), mark: Self.mark)
        }
        try server.apply(run.bytes)
        #expect(try server.sum() == 5_000 + 4_096)
    }
}
