import FlotillaEmbeddedKit

/// A state machine with the stock and the orders of one tenant. Each tenant has its own cluster, so a busy tenant does
/// not delay the Raft logs of other tenants.
struct Shop: CodableMachine {
    enum Command: FlotillaCodable {
        case restock(item: String, count: UInt16)
        case order(item: String)
        case ship(order: Int)
    }

    var stock: [String: Int] = [:]
    /// The item of each order that is not shipped yet, by the order's number.
    var open: [Int: String] = [:]
    var ordered = 0

    init(configuration: MachineConfiguration) {}

    /// Returns the item's new stock after `restock`, and the order's number after `order` or `ship`. Returns `nil` if
    /// the command is rejected.
    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Int? {
        switch command {
        case .restock(let item, let count):
            guard stock[item] != nil || stock.count < 1_000 else { return nil }
            stock[item, default: 0] += Int(count)
            return stock[item]
        case .order(let item):
            guard let count = stock[item], count > 0, open.count < 1_000 else { return nil }
            ordered += 1
            (stock[item], open[ordered]) = (count - 1, item)
            return ordered
        case .ship(let order):
            return open.removeValue(forKey: order) == nil ? nil : order
        }
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Shop { self }
}
