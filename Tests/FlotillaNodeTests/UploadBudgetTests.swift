import Testing

@testable import FlotillaNode

@Suite struct UploadBudgetTests {
    private final class Holder {}

    @Test func `upload reservations are granted in order of arrival, even for a frame above the limit`() {
        let holders = (0..<4).map { _ in Holder() }
        var budget = UploadBudget<Holder>(limit: 100)
        func reserve(_ bytes: Int, _ number: Int) -> [Int] {
            budget.reserve(bytes, for: holders[number]).compactMap { holder in holders.firstIndex { $0 === holder } }
        }
        #expect([reserve(60, 0), reserve(200, 1), reserve(10, 2), reserve(10, 3)] == [[0], [], [], []])
        #expect([reserve(0, 2), reserve(60, 0), reserve(0, 1)] == [[], [1], [3, 0]])
        #expect(!budget.isWanted)
    }
}
