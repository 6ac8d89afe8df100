import FlotillaMemory
import Testing

@Suite struct HeapTrimmerTests {
    /// Returns the seconds within one minute at which the heap is trimmed, for a process whose resident memory stays at
    /// 900 MiB regardless of trimming.
    private func trims(limit: Int? = nil, needed: (Int) -> Int) -> [Int] {
        var trimmer = HeapTrimmer(limit: limit)
        return (0..<60).filter { trimmer.isDue(resident: 900 << 20, needed: needed($0) << 20, at: .seconds($0)) }
    }

    @Test func `the heap is not trimmed if its memory is reused`() { #expect(trims { $0 % 5 == 0 ? 800 : 0 } == []) }

    @Test func `the heap is trimmed after a period of low use, or every few seconds near the memory limit`() {
        #expect(trims { $0 < 15 ? 880 : 0 } == [30])
        #expect(trims(limit: 1 << 30) { $0 < 15 ? 880 : 0 } == Array(stride(from: 15, to: 60, by: 3)))
    }

    @Test func `the allocator keeps at most a sixteenth of the memory limit`() {
        let retained = [nil, 8 << 30, 2 << 30, 1 << 30].map { HeapTrimmer(limit: $0).retainedBytes }
        #expect(retained == [256 << 20, 256 << 20, 128 << 20, nil])
    }

    @Test func `a successful trim does not delay the next trim`() {
        var trimmer = HeapTrimmer(limit: nil)
        let due = [(10, 900), (11, 30), (20, 900)].map {
            trimmer.isDue(resident: $1 << 20, needed: 0, at: .seconds($0))
        }
        #expect(due == [true, false, true])
    }
}
