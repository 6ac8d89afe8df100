import Accounts

/// The data for verifying a run: the balances before and after the run, the tellers' ledger and the audit's result.
struct Books {
    var before: Statement
    var after: Statement
    var ledger: Ledger
    var audit: Audit

    /// A description of each inconsistency. The list is empty unless the cluster lost or duplicated a transfer.
    var errors: [String] {
        wrongSums + wrongCounts + (ledger.unknown == 0 ? wrongBalances : [])
    }

    private var wrongSums: [String] {
        [audit.wrongSum, after.total.sum].compactMap { $0 }.filter { $0 != before.total.sum }.map {
            "the sum was \(before.total.sum), and \($0) later"
        }
    }

    /// An error message if the bank's count of transfers contradicts the ledger. Each transfer with an unknown outcome
    /// may or may not have been counted.
    private var wrongCounts: [String] {
        let least = before.total.transfers + ledger.done
        let possible = least...(least + ledger.unknown)
        return possible.contains(after.total.transfers)
            ? [] : ["\(after.total.transfers) transfers were done, and \(possible) according to the tellers"]
    }

    private var wrongBalances: [String] {
        zip(before.balances, after.balances).compactMap { before, after in
            let expected = Int64(clamping: before.balance) + ledger.changes[before.account, default: 0]
            return expected == Int64(clamping: after.balance)
                ? nil : "account \(after.account) has \(after.balance), and \(expected) according to the tellers"
        }
    }

    /// The report, as tab-separated lines that each have a label and a value. An `account` line has the account's
    /// number, its balance, and the net change that the tellers recorded.
    var report: String {
        let figures = [
            "done\t\(ledger.done)", "refused\t\(ledger.refused)", "unknown\t\(ledger.unknown)",
            "audits\t\(audit.count)", "sum\t\(after.total.sum)",
        ]
        let accounts = after.balances.map {
            "account\t\($0.account)\t\($0.balance)\t\(ledger.changes[$0.account, default: 0])"
        }
        return (accounts + figures + errors.map { "wrong\t\($0)" }).joined(separator: "\n")
    }
}
