import FlotillaCoding
import FlotillaMachine

/// A state machine that forgets to store `sales`.
struct Till: CodableMachine {
    enum CodingKeys: CodingKey { case revenue }

    private var revenue: Int = 0
    private var sales: [String] = []

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ item: String, at context: ApplyContext, effects: inout Effects) {
        revenue += 1
        sales.append(item)
    }

    func answer(_ query: Bool, at context: QueryContext) -> [String] { sales }
}
