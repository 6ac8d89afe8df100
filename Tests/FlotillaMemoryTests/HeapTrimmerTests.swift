import FlotillaMemory
import Testing

@Suite struct HeapTrimmerTests {
    /// The seconds of a minute at which a process with 900 MiB is trimmed in vain.
    private func trims(limit: Int? = nil, needed: (Int) -> Int) -> [Int] {
        var trimmer = HeapTrimmer(limit: limit)
        return (0..<60).filter { trimmer.isDue(resident: 900 << 20, needed: needed($0) << 20, at: .seconds($0)) }
    }

    @Test func `memory that is needed again and again stays`() { #expect(trims { $0 % 5 == 0 ? 800 : 0 } == []) }

    @Test func `memory goes back after a period without use, or every few seconds near the limit`() {
        #expect(trims { $0 < 15 ? 880 : 0 } == [30])
        #expect(trims(limit: 1 << 30) { $0 < 15 ? 880 : 0 } == Array(stride(from: 15, to: 60, by: 3)))
    }

    @Test func `a successful trim does not delay the next trim`() {
        var trimmer = HeapTrimmer(limit: nil)
        let due = [(10, 900), (11, 30), (20, 900)].map {
            trimmer.isDue(resident: $1 << 20, needed: 0, at: .seconds($0))
        }
        #expect(due == [true, false, true])
    }
}
