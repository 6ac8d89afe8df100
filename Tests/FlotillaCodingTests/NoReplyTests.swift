import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import Testing

/// Machines whose `apply` returns nothing.
@Suite struct NoReplyTests {
    private struct Guests: CodableMachine {
        var names: [String] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ name: String, at context: ApplyContext, effects: inout Effects) { names.append(name) }
        func answer(_ query: Nothing, at context: QueryContext) -> [String] { names }
    }

    /// Generic code sees one `apply`, which returns the reply.
    private struct Wrapped<Inner: CodableMachine>: CodableMachine {
        var inner: Inner
        init(configuration: MachineConfiguration) throws { inner = try Inner(configuration: configuration) }
        mutating func apply(
            _ command: Inner.Command, at context: ApplyContext, effects: inout Effects
        ) throws -> Inner.Reply {
            let reply = try inner.apply(command, at: context, effects: &effects)
            return reply
        }
        func answer(_ query: Inner.Query, at context: QueryContext) -> Inner.Answer { inner.answer(query, at: context) }
    }

    @Test func `each command is applied once`() throws {
        let guests = try TestCluster(of: Guests.self)
        #expect(try guests.process("Ann") == NoReply())
        #expect(try guests.query(Nothing()) == ["Ann"])
    }

    @Test func `generic code applies commands of such a machine`() throws {
        let guests = try TestCluster(of: Wrapped<Guests>.self)
        #expect(try guests.process("Ann") == NoReply())
        #expect(try guests.query(Nothing()) == ["Ann"])
    }
}
