import Testing

@testable import FlotillaMachines

@Suite struct RankedSetTests {
    @Test func `a set agrees with a sorted array, also at the borders of its blocks`() {
        let all = (0..<3).flatMap { rank in [0, 1, 62, 63, 64, 65, 128, UInt64.max].map { Ranked(rank, $0) } }
        var (set, model) = (RankedSet<Int>(), [Ranked<Int>]())
        for step in 0..<200 {
            let (member, isMember) = (all[step * 7 % all.count], step % 5 < (step < 100 ? 4 : 1))
            set.set(member, isMember: isMember)
            model = all.filter { $0 == member ? isMember : model.contains($0) }
            #expect(set.members() == model && set.count == model.count && set.first == model.first)
            let (start, end) = (all[step % all.count], all[step * 5 % all.count])
            #expect(set.first(from: start) == model.first { $0 >= start })
            let range = model.filter { start <= $0 && $0 <= end }
            #expect(set.members(from: start, through: end, limit: 3) == Array(range.prefix(3)))
        }
    }
}
