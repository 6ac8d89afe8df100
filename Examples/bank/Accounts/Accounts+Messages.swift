import FlotillaCoding

/// What is said to the machine and by it.
extension Accounts {
    public enum Command: FlotillaCodable {
        /// Opens an account with so much money in it. One that is there stays as it is.
        case open(UInt32, deposit: UInt64)
        /// Moves money. It is refused when there is not enough of it.
        case transfer(from: UInt32, to: UInt32, amount: UInt64)
    }

    /// Why a command changed nothing.
    public enum Refusal: FlotillaCodable {
        case notEnoughMoney
        case noSuchAccount
        /// Money is to be moved from an account to itself.
        case sameAccount
        /// There are `Accounts.accountsMax` accounts.
        case tooManyAccounts
        /// The bank would have more money than it can count.
        case tooMuchMoney
    }

    public enum Reply: FlotillaCodable, Equatable {
        case done
        /// The account was opened before.
        case exists
        case refused(Refusal)
    }

    public enum Query: FlotillaCodable {
        case balance(UInt32)
        case total
    }

    public enum Answer: FlotillaCodable, Equatable {
        /// `nil` if there is no such account.
        case balance(UInt64?)
        case total(Total)
    }

    /// All accounts together, at one place of the log.
    public struct Total: FlotillaCodable, Equatable {
        public var accounts: Int
        /// The money in them.
        public var sum: UInt64
        /// How many transfers were ever done.
        public var transfers: UInt64

        public init(accounts: Int, sum: UInt64, transfers: UInt64) {
            self.accounts = accounts
            self.sum = sum
            self.transfers = transfers
        }
    }
}
