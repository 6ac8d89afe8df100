import Accounts
import Flotilla

/// How often the money was counted while the tellers moved it, and what was wrong.
struct Audit {
    /// How often all of it was counted.
    private(set) var count = 0
    /// The sum that was not as it must be, if there was one.
    private(set) var wrongSum: UInt64?

    /// Counts the money by one consistent query after the other, and closes the bank if the sum is wrong or a query fails.
    init(of bank: ClusterClient<Accounts>, expecting sum: UInt64, during hours: OpeningHours) async throws {
        defer { hours.close() }
        while hours.areNow, wrongSum == nil {
            let total = try await bank.total()
            count += 1
            if total.sum != sum { wrongSum = total.sum }
        }
    }
}
