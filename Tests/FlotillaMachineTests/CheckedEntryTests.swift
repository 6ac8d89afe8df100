import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

/// What a member does with a command that it can't read.
@Suite struct CheckedEntryTests {
    /// A command that is too short for an adder, and one that adds 5.
    private func run(mark: UInt16) -> ByteBuffer {
        var body = ByteBuffer()
        CommandPrefix().encode(into: &body)
        var builder = RunBuilder()
        builder.append(.command, body: body, mark: mark)
        builder.append(5)
        return builder.bytes
    }

    @Test func `it halts if the leader has checked it at the version that runs`() throws {
        let server = try AdderServer()
        let failure = #expect(throws: MachineFailure.self) {
            try server.apply(run(mark: EntryHeader.mark(checkedAt: 0)))
        }
        #expect(failure?.index == 1 && failure?.isOfVersion == true)
    }

    @Test(arguments: [0, EntryHeader.mark(checkedAt: 1)])
    func `it skips it and says so if nobody has checked it at that version`(mark: UInt16) throws {
        let server = try AdderServer()
        #expect(try server.apply(run(mark: mark)).index == 2)
        #expect(server.effects.skipped.map(\.index) == [1])
    }
}
