import FlotillaEmbeddedKit

/// The next version of the state machine in Examples/shop. It adds a command to return an item, and counts the returns.
///
/// The other files in this folder are symbolic links to the example's files.
struct Shop: CodableMachine {
    enum Command: FlotillaCodable {
        case restock(item: String, count: UInt16)
        case order(item: String)
        case ship(order: Int)
        case takeBack(item: String)
    }

    static var versions: ClosedRange<MachineVersion> { 0...1 }

    /// Returns the version that introduced a command. The cluster rejects `takeBack` until all members support version
    /// 1.
    static func introduced(_ command: Command) -> MachineVersion {
        if case .takeBack = command { 1 } else { 0 }
    }

    var stock: [String: Int] = [:]
    /// The item of each order that is not shipped yet, by the order's number.
    var open: [Int: String] = [:]
    var ordered = 0
    /// The number of returned items. The property is optional, because snapshots of version 0 do not contain it.
    var returned: Int?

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
        case .takeBack(let item):
            guard let count = stock[item] else { return nil }
            (stock[item], returned) = (count + 1, (returned ?? 0) + 1)
            return stock[item]
        }
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Shop { self }
}
