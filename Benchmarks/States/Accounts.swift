import FlotillaCoding
import FlotillaMachine
import HashTreeCollections

struct Account: Codable {
    var owner: String
    var balance: Int
}

/// The two dictionaries that are compared.
protocol Table: Codable, Sendable {
    init()
    subscript(key: String) -> Account? { get set }
}

extension [String: Account]: Table {}
extension TreeDictionary<String, Account>: Table {}

/// Each command pays one unit into some accounts. Its reply is its own time in nanoseconds, which only a benchmark may do.
struct Accounts<Storage: Table>: CodableMachine {
    var accounts = Storage()

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ numbers: [Int], at context: ApplyContext, effects: inout Effects) -> Int {
        let start = ContinuousClock.now
        for number in numbers {
            let key = "account-\(number)"
            accounts[key] = Account(owner: "customer-\(number)@example.org", balance: (accounts[key]?.balance ?? 0) + 1)
        }
        return Int((ContinuousClock.now - start) / .nanoseconds(1))
    }

    func answer(_ key: String, at context: QueryContext) -> Int? { accounts[key]?.balance }
}
