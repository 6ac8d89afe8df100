import FlotillaCoding
import FlotillaMachine
import FlotillaWire

/// The accounts of a bank. Money comes in when an account is opened; after that it is only moved from one account to
/// another, so the sum of all balances says whether anything was done twice, by half, or not at all.
///
/// The machine does nothing against a transfer that is sent twice: the client's session sees to that.
public struct Accounts: CodableMachine {
    /// How many accounts there may be, so that a snapshot of all of them is a small one.
    public static let accountsMax = 100_000

    /// 0 took a transfer from an account to itself for done; since 1 it is refused.
    public static var versions: ClosedRange<MachineVersion> { 0...1 }

    private var balances: [UInt32: UInt64] = [:]
    /// The sum of all balances: that it fits into a number is what keeps every balance from overflowing.
    private var money: UInt64 = 0
    private var transfers: UInt64 = 0

    /// No accounts.
    public init() {}

    /// No accounts; nothing about the machine can be configured.
    public init(configuration: MachineConfiguration) {}

    /// Does what a command says, or refuses it and changes nothing.
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        switch command {
        case .open(let account, let deposit): open(account, deposit)
        case .transfer(let from, let to, let amount):
            from == to && context.machineVersion >= 1 ? .refused(.sameAccount) : transfer(amount, from: from, to: to)
        }
    }

    /// Whoever opens an account again finds it there: they may not know whether they have done it before.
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

    /// Answers from the accounts as they are.
    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        switch query {
        case .balance(let account): .balance(balances[account])
        case .total: .total(total)
        }
    }

    /// Adds the balances themselves, since it is they that are to be checked. A sum does not tell in which order it
    /// was made.
    private var total: Total {
        Total(accounts: balances.count, sum: balances.values.reduce(0, +), transfers: transfers)
    }

    /// How many accounts and transfers there are.
    public var overview: [NamedValue] {
        [NamedValue("bank_accounts", UInt64(balances.count)), NamedValue("bank_transfers_total", transfers)]
    }
}
