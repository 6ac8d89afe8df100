import Accounts
import FlotillaKit

/// The bank's totals and balances, read while no transfer is in progress.
struct Statement {
    /// The totals over all accounts.
    var total: Accounts.Total
    /// The balance of each requested account, in ascending order of account number.
    var balances: [(account: UInt32, balance: UInt64)] = []

    init(of accounts: ClosedRange<UInt32>, in bank: ClusterClient<Accounts>) async throws {
        total = try await bank.total()
        for account in accounts { balances.append((account, try await bank.balance(of: account))) }
    }
}

extension ClusterClient<Accounts> {
    /// Returns the totals over all accounts. The result includes every acknowledged transfer.
    func total() async throws -> Accounts.Total {
        guard case .total(let total) = try await query(.total) else {
            throw FlotillaError(.malformed, "the bank answers another question")
        }
        return total
    }

    /// Returns the balance of an account, or throws if the account does not exist.
    func balance(of account: UInt32) async throws -> UInt64 {
        guard case .balance(let balance?) = try await query(.balance(account)) else {
            throw FlotillaError(.malformed, "the bank does not know account \(account)")
        }
        return balance
    }
}
