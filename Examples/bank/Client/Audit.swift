import Accounts
import FlotillaKit

/// The result of repeatedly checking the sum of all balances while the tellers transfer money.
struct Audit {
    /// The number of times that the sum was checked.
    private(set) var count = 0
    /// The incorrect sum that a check found, or `nil` if every check found the expected sum.
    private(set) var wrongSum: UInt64?

    /// Checks the sum with linearizable queries until the bank closes. Closes the bank early if the sum is wrong or a
    /// query fails.
    init(of bank: ClusterClient<Accounts>, expecting sum: UInt64, during hours: OpeningHours) async throws {
        defer { hours.close() }
        while hours.areNow, wrongSum == nil {
            let total = try await bank.total()
            count += 1
            if total.sum != sum { wrongSum = total.sum }
        }
    }
}
