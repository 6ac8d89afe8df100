import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

/// Tests how a member handles a command that it cannot decode.
@Suite struct CheckedEntryTests {
    /// Returns two entries: an undecodable command with the given validation mark, and a command that adds 5.
    private func run(mark: UInt16) -> ByteBuffer {
        var body = ByteBuffer()
        CommandPrefix().encode(into: &body)
        var builder = RunBuilder()
        builder.append(.command, body: body, mark: mark)
        builder.append(5)
        return builder.bytes
    }

    @Test func `a member halts at an undecodable command that the leader validated at this version`() throws {
        let server = try AdderServer()
        let failure = #expect(throws: MachineFailure.self) {
            try server.apply(run(mark: EntryHeader.mark(checkedAt: 0)))
        }
        #expect(failure?.index == 1 && failure?.isOfVersion == true)
    }

    @Test(arguments: [0, EntryHeader.mark(checkedAt: 1)])
    func `a member skips an undecodable command not validated at this version`(mark: UInt16) throws {
        let server = try AdderServer()
        #expect(try server.apply(run(mark: mark)).index == 2)
        #expect(server.effects.skipped.map(\.index) == [1])
    }
}
