import Accounts
import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import NIOCore
import Testing

/// Tests the `Accounts` state machine in a simulated three-member cluster. Tests of a specific version or of the
/// encoding use the state machine directly.
@Suite struct AccountsTests {
    @Test func `a transfer succeeds only if the source account has enough money`() throws {
        let bank = try TestCluster(of: Accounts.self)
        #expect(try bank.process(.open(1, deposit: 100)) == .done)
        #expect(try bank.process(.open(2, deposit: 0)) == .done)
        #expect(try bank.process(.transfer(from: 1, to: 2, amount: 70)) == .done)
        #expect(try bank.process(.transfer(from: 1, to: 2, amount: 31)) == .refused(.notEnoughMoney))
        #expect(try bank.process(.transfer(from: 1, to: 2, amount: 30)) == .done)
        #expect(try bank.query(.balance(1)) == .balance(0))
        #expect(try bank.query(.balance(2)) == .balance(100))
        #expect(try bank.query(.total) == .total(Accounts.Total(accounts: 2, sum: 100, transfers: 2)))
    }

    @Test func `a transfer from or to a missing account is rejected`() throws {
        let bank = try TestCluster(of: Accounts.self)
        try bank.process(.open(1, deposit: 100))
        #expect(try bank.process(.transfer(from: 1, to: 2, amount: 1)) == .refused(.noSuchAccount))
        #expect(try bank.process(.transfer(from: 2, to: 1, amount: 1)) == .refused(.noSuchAccount))
        #expect(try bank.query(.balance(2)) == .balance(nil))
        #expect(try bank.query(.balance(1)) == .balance(100))
    }

    @Test func `opening an existing account leaves its balance unchanged`() throws {
        let bank = try TestCluster(of: Accounts.self)
        #expect(try bank.process(.open(1, deposit: 100)) == .done)
        #expect(try bank.process(.open(1, deposit: 500)) == .exists)
        #expect(try bank.query(.total) == .total(Accounts.Total(accounts: 1, sum: 100, transfers: 0)))
    }

    @Test func `a deposit that would overflow the total is rejected`() throws {
        let bank = try TestCluster(of: Accounts.self)
        #expect(try bank.process(.open(1, deposit: .max - 1)) == .done)
        #expect(try bank.process(.open(2, deposit: 2)) == .refused(.tooMuchMoney))
        #expect(try bank.process(.open(2, deposit: 1)) == .done)
        #expect(try bank.process(.transfer(from: 1, to: 2, amount: .max - 1)) == .done)
        #expect(try bank.query(.balance(2)) == .balance(.max))
    }

    @Test func `transfers survive a leader change and a restart of all members`() throws {
        let bank = try TestCluster(of: Accounts.self)
        try bank.process(.open(1, deposit: 100))
        try bank.process(.open(2, deposit: 100))
        try bank.process(.transfer(from: 1, to: 2, amount: 25))
        try bank.takeSnapshot()
        let leader = try bank.leader
        bank.stop(leader)
        try bank.process(.transfer(from: 1, to: 2, amount: 25))
        bank.start(leader)
        for member in bank.members { bank.stop(member) }
        for member in bank.members { bank.start(member) }
        #expect(try bank.query(.balance(1)) == .balance(50))
        #expect(try bank.query(.total) == .total(Accounts.Total(accounts: 2, sum: 200, transfers: 2)))
    }

    // MARK: The state machine without a cluster

    @Test func `a transfer to the same account succeeds in version 0 and is rejected in version 1`() {
        var accounts = Accounts()
        #expect(accounts.perform(.open(1, deposit: 100)) == .done)
        #expect(accounts.perform(.transfer(from: 1, to: 1, amount: 5), version: 0) == .done)
        #expect(accounts.perform(.transfer(from: 1, to: 1, amount: 5), version: 1) == .refused(.sameAccount))
        #expect(accounts.balance(of: 1) == 100)
    }

    @Test func `the number of accounts is limited, and a snapshot can hold the maximum`() throws {
        var accounts = Accounts()
        for account in 0..<UInt32(Accounts.accountsMax) { _ = accounts.perform(.open(account, deposit: 1)) }
        #expect(accounts.perform(.open(.max, deposit: 1)) == .refused(.tooManyAccounts))
        let copy = try Accounts(wholePiece: accounts.encoded)
        #expect(copy.answer(.total, at: .start) == accounts.answer(.total, at: .start))
    }

    @Test func `a snapshot has the whole state, and equal states give equal bytes`() throws {
        var (one, other) = (Accounts(), Accounts())
        for account in UInt32(1)...50 {
            _ = one.perform(.open(account, deposit: UInt64(account)))
            _ = other.perform(.open(51 - account, deposit: UInt64(51 - account)))
        }
        #expect(one.encoded == other.encoded)
        _ = one.perform(.transfer(from: 50, to: 1, amount: 49))
        #expect(one.encoded != other.encoded)
        var copy = try Accounts(wholePiece: one.encoded)
        #expect(copy.balance(of: 1) == 50)
        #expect(copy.answer(.total, at: .start) == .total(Accounts.Total(accounts: 50, sum: 1_275, transfers: 1)))
        #expect(copy.perform(.open(51, deposit: .max)) == .refused(.tooMuchMoney), "it knows how much there is")
    }
}

extension Accounts {
    /// Applies a command directly, as if it were a committed log entry.
    fileprivate mutating func perform(_ command: Command, version: MachineVersion = 1) -> Reply {
        var effects = Effects()
        let context = ApplyContext(
            index: 1, term: 1, time: LeaderTime(nanosecondsSince1970: 0), machineVersion: version)
        return apply(command, at: context, effects: &effects)
    }

    fileprivate func balance(of account: UInt32) -> UInt64? {
        guard case .balance(let balance) = answer(.balance(account), at: .start) else { return nil }
        return balance
    }

    fileprivate var encoded: ByteBuffer {
        var buffer = ByteBuffer()
        encode(into: &buffer)
        return buffer
    }
}

extension QueryContext {
    /// An arbitrary query context, because `Accounts` ignores the log position.
    fileprivate static let start = QueryContext(index: 1, term: 1, machineVersion: 1)
}
