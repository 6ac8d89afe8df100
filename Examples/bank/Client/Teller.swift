import Accounts
import Flotilla

/// Makes random transfers, one after the other, and keeps a ledger of what became of them.
struct Teller {
    var bank: ClusterClient<Accounts>
    var accounts: ClosedRange<UInt32>
    var amounts: ClosedRange<UInt64>

    /// - Throws: `FlotillaError` if the bank takes no transfers.
    func work(during hours: OpeningHours) async throws -> Ledger {
        var ledger = Ledger()
        while hours.areNow {
            let from = UInt32.random(in: accounts)
            let to = UInt32.random(in: accounts)
            let amount = UInt64.random(in: amounts)
            if from != to { try await transfer(amount, from: from, to: to, &ledger) }
        }
        return ledger
    }

    private func transfer(_ amount: UInt64, from: UInt32, to: UInt32, _ ledger: inout Ledger) async throws {
        do {
            switch try await bank.process(.transfer(from: from, to: to, amount: amount)).reply {
            case .done: ledger.move(amount, from: from, to: to)
            case .refused, .exists: ledger.refused += 1
            }
        } catch let error as FlotillaError {
            switch error.fate {
            // The client has tried for a minute.
            case .notApplied: throw error
            // Without its reply, even a transfer that was applied may have been refused.
            case .applied, .unknown: ledger.unknown += 1
            }
        }
    }
}
