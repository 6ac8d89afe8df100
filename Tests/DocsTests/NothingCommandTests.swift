import FlotillaTestKit
import NIOCore
import Testing

/// Public, because the compiler requires the conformances that a public type uses to be imported.
public struct TicketDispenser: CodableMachine {
    var issued = 0
    public init(configuration: MachineConfiguration) {}
    public mutating func apply(_ command: Nothing, at context: ApplyContext, effects: inout Effects) -> Int {
        issued += 1
        return issued
    }
    public func answer(_ query: Nothing, at context: QueryContext) -> Int { issued }
}

@Suite struct NothingCommandTests {
    @Test func `a command of type Nothing is applied and replayed`() throws {
        let tickets = try TestCluster(of: TicketDispenser.self)
        #expect(try tickets.process(Nothing()) == 1)
        #expect(try tickets.process(Nothing(), in: tickets.openSession()) == 2)
        #expect(try tickets.upgrade(to: TicketDispenser.self).query(Nothing()) == 2)
    }

    @Test func `the value Nothing has no bytes, except inside another value`() throws {
        func encoded(_ value: some FlotillaCodable) -> ByteBuffer {
            var buffer = ByteBuffer()
            value.encode(into: &buffer)
            return buffer
        }
        #expect(encoded(Nothing()).readableBytes == 0)
        #expect(try [Nothing?](wholePiece: encoded([Nothing(), nil])) == [Nothing(), nil])
    }
}
