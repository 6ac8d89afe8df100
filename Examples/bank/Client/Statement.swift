import Accounts
import Flotilla

/// What the bank says of its accounts while nobody moves money.
struct Statement {
    /// All of them together.
    var total: Accounts.Total
    /// How much is in each of those that were asked for, in their order.
    var balances: [(account: UInt32, balance: UInt64)] = []

    init(of accounts: ClosedRange<UInt32>, in bank: ClusterClient<Accounts>) async throws {
        total = try await bank.total()
        for account in accounts { balances.append((account, try await bank.balance(of: account))) }
    }
}

extension ClusterClient<Accounts> {
    /// All accounts together, as of every transfer that was acknowledged.
    func total() async throws -> Accounts.Total {
        guard case .total(let total) = try await query(.total) else {
            throw FlotillaError(.malformed, "the bank answers another question")
        }
        return total
    }

    /// How much money is in an account that was opened.
    func balance(of account: UInt32) async throws -> UInt64 {
        guard case .balance(let balance?) = try await query(.balance(account)) else {
            throw FlotillaError(.malformed, "the bank does not know account \(account)")
        }
        return balance
    }
}
