import FlotillaKit

/// A state machine that holds the accounts of a bank. Money enters the bank only when an account is opened, and
/// transfers keep the sum of all balances constant. The sum and the balances therefore reveal transfers that were
/// applied twice, partially or not at all.
///
/// The state machine does not detect a resent transfer, because the client's session deduplicates commands.
public struct Accounts: CodableMachine {
    /// The maximum number of accounts. The limit keeps snapshots small.
    public static let accountsMax = 100_000

    /// Version 0 accepts a transfer from an account to itself. Version 1 rejects such a transfer.
    public static var versions: ClosedRange<MachineVersion> { 0...1 }

    private var balances: [UInt32: UInt64] = [:]
    /// The sum of all balances. Because this sum is never allowed to overflow, no single balance can overflow.
    private var money: UInt64 = 0
    private var transfers: UInt64 = 0

    /// Creates a bank without accounts.
    public init() {}

    /// Creates a bank without accounts. The state machine has no settings, so `configuration` is ignored.
    public init(configuration: MachineConfiguration) {}

    /// Opens an account or transfers money. A rejected command changes nothing.
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        switch command {
        case .open(let account, let deposit): open(account, deposit)
        case .transfer(let from, let to, let amount):
            from == to && context.machineVersion >= 1 ? .refused(.sameAccount) : transfer(amount, from: from, to: to)
        }
    }

    /// Opens an account, or returns `exists` if the account exists. A client can therefore safely repeat the command.
    private mutating func open(_ account: UInt32, _ deposit: UInt64) -> Reply {
        guard balances[account] == nil else { return .exists }
        guard balances.count < Self.accountsMax else { return .refused(.tooManyAccounts) }
        let (sum, overflows) = money.addingReportingOverflow(deposit)
        guard !overflows else { return .refused(.tooMuchMoney) }
        balances[account] = deposit
        money = sum
        return .done
    }

    private mutating func transfer(_ amount: UInt64, from: UInt32, to: UInt32) -> Reply {
        guard let available = balances[from], balances[to] != nil else { return .refused(.noSuchAccount) }
        guard available >= amount else { return .refused(.notEnoughMoney) }
        balances[from, default: 0] -= amount
        balances[to, default: 0] += amount
        transfers += 1
        return .done
    }

    /// Returns the current balance of one account, or the totals over all accounts.
    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        switch query {
        case .balance(let account): .balance(balances[account])
        case .total: .total(total)
        }
    }

    /// The totals over all accounts. Sums the balances instead of using `money`, because the audit must check the
    /// balances. The result is deterministic, because a sum does not depend on the dictionary's order.
    private var total: Total {
        Total(accounts: balances.count, sum: balances.values.reduce(0, +), transfers: transfers)
    }

    /// The numbers of accounts and transfers, which the node reports as metrics.
    public var overview: [NamedValue] {
        [NamedValue("bank_accounts", UInt64(balances.count)), NamedValue("bank_transfers_total", transfers)]
    }
}
