import FlotillaCoding
import FlotillaMachine
import HashTreeCollections

struct Account: Codable {
    var owner: String
    var balance: Int
}

/// The common interface of `Dictionary` and `TreeDictionary`, which the benchmark compares.
protocol Table: Codable, Sendable {
    init()
    subscript(key: String) -> Account? { get set }
}

extension [String: Account]: Table {}
extension TreeDictionary<String, Account>: Table {}

/// A state machine whose commands add one unit to each of the given accounts. The reply is the time in nanoseconds that
/// `apply` took. Such a reply is not deterministic, and is acceptable only in a benchmark.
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
