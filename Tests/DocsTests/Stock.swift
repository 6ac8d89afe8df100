import FlotillaEmbeddedKit

struct Stock: CodableMachine, MachineWithThrowingQueries {
    enum Problem: Error, FlotillaCodable { case unknown, soldOut }
    var counts: TreeDictionary<String, Int> = ["oak": 1]
    init(configuration: MachineConfiguration) {}

    mutating func apply(_ item: String, at context: ApplyContext, effects: inout Effects) -> Result<Int, Problem> {
        guard let count = counts[item], count > 0 else { return .failure(.soldOut) }
        counts[item] = count - 1
        return .success(count - 1)
    }
    func answer(_ item: String, at context: QueryContext) throws -> Int {
        guard let count = counts[item] else { throw Problem.unknown }
        return count
    }
}
