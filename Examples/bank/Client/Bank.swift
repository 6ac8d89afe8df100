import Accounts
import ArgumentParser
import FlotillaKit
import Foundation
import UnixSignals

/// A client in which concurrent tellers transfer money while an auditor checks the sum of all balances, until the time
/// limit or a signal.
///
/// At the end, the client verifies that the sum never changed, and that each balance matches the transfers that the
/// tellers recorded. Run only one such client against a bank at a time.
@main
struct Bank: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "Bank", abstract: "Moves money between accounts, and checks that none is lost or made.")

    /// The initial balance of each account.
    private static let deposit: UInt64 = 1_000

    @Argument(help: "HOST:PORT,… of nodes.")
    var endpoints: String

    @Option(help: "The cluster with the accounts.")
    var cluster = "bank"

    @Option(help: "How many tellers move money, each with a session of its own.")
    var tellers = 8

    @Option(help: "Between how many accounts they do.")
    var accounts: UInt32 = 20

    @Option(help: "For how many seconds.")
    var seconds = 10

    func validate() throws {
        guard tellers > 0, (2...UInt32(Accounts.accountsMax)).contains(accounts), seconds > 0 else {
            throw ValidationError("There must be tellers, time, and 2 to \(Accounts.accountsMax) accounts.")
        }
    }

    func run() async throws {
        let clients = try await connect(tellers + 1)
        do {
            let banks = try clients.map { try $0.cluster(cluster, of: Accounts.self) }
            let books = try await business(of: banks[0], tellers: banks.dropFirst())
            for client in clients { await client.shutdown() }
            print(books.report)
            guard books.errors.isEmpty else { throw ExitCode.failure }
        } catch {
            for client in clients { await client.shutdown() }
            throw error
        }
    }

    /// Connects `count` clients. Each client has its own session, as a separate process would.
    private func connect(_ count: Int) async throws -> [FlotillaClient] {
        var configuration = ClientConfiguration()
        // Use a timeout that outlasts an election, so that the client learns the outcome of each command.
        configuration.timeout = .seconds(60)
        var clients: [FlotillaClient] = []
        for _ in 0..<count {
            clients.append(try await FlotillaClient.connect(to: endpoints, configuration: configuration))
        }
        return clients
    }

    private func business(
        of bank: ClusterClient<Accounts>, tellers: ArraySlice<ClusterClient<Accounts>>
    ) async throws -> Books {
        for account in 1...accounts { try await bank.process(.open(account, deposit: Self.deposit)) }
        let before = try await Statement(of: 1...accounts, in: bank)
        let hours = OpeningHours()
        async let closed: Void = hours.close(after: .seconds(seconds))
        async let audit = Audit(of: bank, expecting: before.total.sum, during: hours)
        let ledger = try await withThrowingTaskGroup(of: Ledger.self) { group in
            for bank in tellers {
                let teller = Teller(bank: bank, accounts: 1...accounts, amounts: 1...Self.deposit)
                group.addTask { try await teller.work(during: hours) }
            }
            return try await group.reduce(into: Ledger()) { $0.add($1) }
        }
        let result = try await audit
        await closed
        return Books(
            before: before, after: try await Statement(of: 1...accounts, in: bank), ledger: ledger, audit: result)
    }
}
