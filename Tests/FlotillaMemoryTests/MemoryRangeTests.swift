import Testing

@testable import FlotillaMemory

@Suite struct MemoryRangeTests {
    @Test func `a range covers every cache line that its bytes touch, and prefetching an invalid range is safe`() {
        func range(_ address: UInt, _ bytes: Int) -> MemoryRange {
            MemoryRange(UnsafeRawPointer(bitPattern: address), bytes: bytes)
        }
        #expect([range(4_096, 64), range(4_100, 64), range(4_096, 1 << 20)].map(\.packed) == [4_097, 4_098, 4_159])
        range(4_096, 1_000).prefetch()
    }
}
