import Accounts
import Flotilla
import Foundation
import TestSupport
import Testing

/// Tests the bank example with real processes.
@Suite(.serialized, .withoutCertificates("its node takes no certificates"), .realProcesses)
struct BankTests {
    @Test func `leader kills neither lose nor create money, and every transfer is accounted for`() async throws {
        try await StoreHosts.with(3, running: "BankNode") { hosts in
            let bank = try await bank(of: hosts)
            let report = try await ProgramProcess.Group.with(in: hosts.directory) { programs in
                let tellers = try programs.start(
                    "Bank", [hosts.endpointList, "--tellers", "6", "--accounts", "10", "--seconds", "600"])
                for _ in 0..<2 {
                    try await transfersGoOn(in: bank)
                    let leader = try hosts.host(named: try await leaderNode(of: bank))
                    try await hosts.end(leader, by: SIGKILL)
                    try await transfersGoOn(in: bank)
                    try hosts.start(leader)
                    try await hosts.waitForMembers(of: bank)
                }
                try await transfersGoOn(in: bank)
                tellers.signal(SIGINT)
                #expect(try await tellers.ended() == 0, "\(tellers.printed)")
                return try Report(tellers.printed)
            }
            #expect(report.figures["unknown"] == 0 && report.figures["sum"] == 10_000, "\(report.figures)")
            #expect(report.figures["refused"] != 0 && report.figures["audits"] != 0, "\(report.figures)")
            try await check(report, against: bank)
            try await hosts.killAndRestartAll()
            try await check(report, against: bank)
        }
    }

    @Test func `the bank's audit reports a changed total and exits with status 1`() async throws {
        try await StoreHosts.with(1, running: "BankNode") { hosts in
            let bank = try await bank(of: hosts)
            try await ProgramProcess.Group.with(in: hosts.directory) { programs in
                let tellers = try programs.start("Bank", [hosts.endpointList, "--seconds", "600"])
                try await transfersGoOn(in: bank)
                // Add money from outside the tellers' transfers, so that the total changes.
                #expect(try await bank.process(.open(1_000, deposit: 1)).reply == .done)
                #expect(try await tellers.ended() == 1)
                #expect(tellers.printed.contains("wrong\tthe sum was 20000, and 20001 later"), "\(tellers.printed)")
            }
        }
    }

    // MARK: The cluster's state

    private func bank(of hosts: StoreHosts) async throws -> ClusterClient<Accounts> {
        let bank = try hosts.client.cluster("bank", of: Accounts.self)
        try await hosts.waitForMembers(of: bank)
        return bank
    }

    private func total(of bank: ClusterClient<Accounts>) async throws -> Accounts.Total {
        guard case .total(let total) = try await bank.query(.total) else { throw EndToEndError("no total") }
        return total
    }

    private func transfersGoOn(in bank: ClusterClient<Accounts>) async throws {
        let before = try await total(of: bank).transfers
        _ = try await eventually("transfers go on") { () -> Bool? in
            try await total(of: bank).transfers > before + 200 ? true : nil
        }
    }

    /// Checks that the total, the number of transfers and each account's balance match the tellers' report.
    private func check(_ report: Report, against bank: ClusterClient<Accounts>) async throws {
        let total = try await total(of: bank)
        #expect(total == Accounts.Total(accounts: 10, sum: 10_000, transfers: report.figures["done"] ?? 0))
        #expect(report.changes.count == 10)
        for (account, change) in report.changes {
            #expect(try await bank.query(.balance(account)) == .balance(UInt64(clamping: 1_000 + change)))
        }
    }

    // MARK: The tellers' report

    /// The parsed output of the `Bank` program, which runs the tellers.
    private struct Report {
        var figures: [String: UInt64] = [:]
        /// The net change of each account according to the tellers.
        var changes: [UInt32: Int64] = [:]

        init(_ text: String) throws {
            for line in text.split(separator: "\n") {
                let words = line.split(separator: "\t")
                if words.count == 4, words[0] == "account", let account = UInt32(words[1]) {
                    changes[account] = Int64(words[3])
                } else if words.count == 2, let value = UInt64(words[1]) {
                    figures[String(words[0])] = value
                } else {
                    throw EndToEndError("the tellers say: \(line)")
                }
            }
        }
    }
}
