import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import Testing

/// Tests state machines whose `apply` returns nothing.
@Suite struct NoReplyTests {
    private struct Guests: CodableMachine {
        var names: [String] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ name: String, at context: ApplyContext, effects: inout Effects) { names.append(name) }
        func answer(_ query: Nothing, at context: QueryContext) -> [String] { names }
    }

    /// A generic wrapper that calls the inner state machine's `apply` in the form that returns a reply.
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

    @Test func `a command without a reply is applied exactly once`() throws {
        let guests = try TestCluster(of: Guests.self)
        #expect(try guests.process("Ann") == NoReply())
        #expect(try guests.query(Nothing()) == ["Ann"])
    }

    @Test func `generic code can apply a command to a state machine that returns no reply`() throws {
        let guests = try TestCluster(of: Wrapped<Guests>.self)
        #expect(try guests.process("Ann") == NoReply())
        #expect(try guests.query(Nothing()) == ["Ann"])
    }
}
