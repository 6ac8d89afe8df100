import FlotillaKit

/// The commands, replies, queries and query results of the `Accounts` state machine.
extension Accounts {
    public enum Command: FlotillaCodable {
        /// Opens an account with an initial deposit. An existing account is left unchanged.
        case open(UInt32, deposit: UInt64)
        /// Transfers money between two accounts. The command is rejected if the source account has insufficient funds.
        case transfer(from: UInt32, to: UInt32, amount: UInt64)
    }

    /// The reason why a command was rejected. A rejected command changes nothing.
    public enum Refusal: FlotillaCodable {
        case notEnoughMoney
        case noSuchAccount
        /// The source and the destination of the transfer are the same account.
        case sameAccount
        /// The bank has reached its limit of `Accounts.accountsMax` accounts.
        case tooManyAccounts
        /// The deposit would make the sum of all balances overflow.
        case tooMuchMoney
    }

    public enum Reply: FlotillaCodable, Equatable {
        case done
        /// The account to open already exists.
        case exists
        case refused(Refusal)
    }

    public enum Query: FlotillaCodable {
        case balance(UInt32)
        case total
    }

    public enum Answer: FlotillaCodable, Equatable {
        /// The account's balance, or `nil` if the account does not exist.
        case balance(UInt64?)
        case total(Total)
    }

    /// Totals over all accounts, taken at a single index of the Raft log.
    public struct Total: FlotillaCodable, Equatable {
        public var accounts: Int
        /// The sum of all balances.
        public var sum: UInt64
        /// The number of successful transfers since the bank was created.
        public var transfers: UInt64

        public init(accounts: Int, sum: UInt64, transfers: UInt64) {
            self.accounts = accounts
            self.sum = sum
            self.transfers = transfers
        }
    }
}
