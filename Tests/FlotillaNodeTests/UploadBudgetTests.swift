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

    @Test func `short frames overtake waiting long frames, but use at most a quarter of the budget for that`() {
        let holders = (0..<9).map { _ in Holder() }
        var budget = UploadBudget<Holder>(limit: 160)
        func reserve(_ bytes: Int, _ number: Int) -> [Int] {
            budget.reserve(bytes, for: holders[number]).compactMap { holder in holders.firstIndex { $0 === holder } }
        }
        #expect((0..<3).map { reserve(53, $0) } == [[0], [1], []])
        #expect((3..<8).map { reserve(10, $0) } == [[3], [4], [5], [6], []])
        #expect(reserve(0, 3) == [7])
        #expect(reserve(0, 0) == [2], "the short frames do not delay the next long frame")
        #expect([reserve(160, 8), reserve(0, 1), reserve(0, 2)] == [[], [], [8]])
    }
}
