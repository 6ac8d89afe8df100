import FlotillaCoding
import FlotillaMachine
import FlotillaResult
import FlotillaTesting
import FlotillaWire
import Testing

/// Tests how a state machine rejects a command or a query.
@Suite struct RefusalTests {
    private enum Problem: Error, FlotillaCodable, Equatable { case negative(Int) }

    private struct Picky: CodableMachine, MachineWithThrowingQueries {

        init(configuration: MachineConfiguration) {}
        mutating func apply(_ number: Int, at context: ApplyContext, effects: inout Effects) -> Result<Nothing, Problem>
        { number < 0 ? .failure(.negative(number)) : .success(Nothing()) }
        func answer(_ number: Int, at context: QueryContext) throws -> String {
            if number < 0 { throw Problem.negative(number) }
            return "\(number)"
        }
    }

    @Test func `a state machine can return a Result as its reply`() throws {
        let cluster = try TestCluster(of: Picky.self)
        #expect(try [cluster.process(1), cluster.process(-1)] == [.success(Nothing()), .failure(.negative(-1))])
    }

    @Test func `an error thrown by a query reaches the client`() throws {
        let cluster = try TestCluster(of: Picky.self)
        expectError(naming: "refused", "negative(-1)") { _ = try cluster.query(-1) }
        #expect(try cluster.query(1) == "1")
    }

    @Test func `the error for an unencodable value lists the possible causes`() {
        struct Wide: FlotillaCodable { var number: Int128 = 1 }
        let error = #expect(throws: WireError.self) { try read(Wide.self, from: bytes(of: Wide())) }
        #expect(error?.message.contains("Int128") == true)
    }
}
