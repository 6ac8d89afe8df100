import Accounts
import FlotillaKit

/// Makes random transfers sequentially, and records their outcomes in a ledger.
struct Teller {
    var bank: ClusterClient<Accounts>
    var accounts: ClosedRange<UInt32>
    var amounts: ClosedRange<UInt64>

    /// Makes transfers until the bank closes, and returns their outcomes.
    ///
    /// - Throws: `FlotillaError` if a transfer fails without being applied, for example because the cluster is
    ///   unavailable.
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
            // Give up, because the client has already retried temporary failures for a minute.
            case .notApplied: throw error
            // Count an applied command as unknown too, because only its lost reply could tell whether the state machine
            // rejected the transfer.
            case .applied, .unknown: ledger.unknown += 1
            }
        }
    }
}
