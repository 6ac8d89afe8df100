import FlotillaCoding
import FlotillaMachine
import FlotillaResult

/// The example of FlotillaResult.docc.
enum FlotillaResultPage {
    struct Tickets: CodableMachine {
        enum Problem: Error, FlotillaCodable { case soldOut }
        var buyers: [String] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ name: String, at context: ApplyContext, effects: inout Effects) -> Result<Int, Problem> {
            guard buyers.count < 100 else { return .failure(.soldOut) }
            buyers.append(name)
            return .success(buyers.count)
        }
        func answer(_ name: String, at context: QueryContext) -> Bool { buyers.contains(name) }
    }
}
