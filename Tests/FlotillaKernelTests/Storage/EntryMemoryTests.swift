import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the accounting of the memory for log entries. The limit is 32,000 bytes, of which 1,000 bytes are a reserve
/// for members that use little memory.
@Suite struct EntryMemoryTests {
    private var memory = EntryMemory(limit: 32_000)

    /// Appends one entry to a table, and returns the table.
    @discardableResult
    private mutating func append(_ bytes: Int, to table: MemoryTable = MemoryTable()) -> MemoryTable {
        memory.append(ByteBuffer(repeating: 0, count: bytes), first: table.lastIndex.next, count: 1, to: table)
        return table
    }

    @Test mutating func `the byte count follows appends, truncations and releases in a memory table`() {
        append(100)
        let table = append(9_000)
        append(10_000, to: table)
        append(11_000, to: table)
        #expect(memory.bytes == 30_100 && table.byteCount == 30_000)
        memory.update(table) { $0.truncate(from: 3) }
        #expect(memory.bytes == 19_100)
        memory.update(table) { $0.release(through: 1) }
        #expect(memory.bytes == 10_100)
        memory.update(table) { $0.reset(after: 9) }
        #expect(memory.bytes == 100)
    }

    @Test mutating func `a recovered memory table is counted until the table is removed`() {
        let table = MemoryTable()
        table.append(ByteBuffer(repeating: 0, count: 500), first: 1, count: 1)
        memory.add(table)
        #expect(memory.bytes == 500)
        append(100, to: table)
        memory.remove(table)
        #expect(memory.bytes == 0)
    }

    @Test mutating func `waiting commands are counted until they leave their queue`() {
        var queue = WaitingCommands()
        for bytes in [100, 200, 400] { memory.update(&queue) { $0.append(.sample(bytes: bytes)) } }
        #expect(memory.bytes == 700)
        let selected = memory.drain(&queue) { $0.bytes == 200 }
        #expect(selected.map(\.bytes) == [200])
        #expect(memory.bytes == 500)
        let rest = memory.drain(&queue)
        #expect(rest.map(\.bytes) == [100, 400])
        #expect(memory.bytes == 0 && queue.isEmpty)
    }

    @Test mutating func `an allocation reaches into the reserve before it exceeds the memory limit`() {
        memory.occupy(20_000)
        #expect(!memory.needsReserve(for: 11_000) && memory.needsReserve(for: 11_001))
        #expect(memory.fits(12_000) && !memory.fits(12_001))
    }

    @Test(arguments: [16_000, 30_000, 30_001, 64_000, 64_002])
    mutating func `the thresholds for flushes and backpressure are fractions of the memory limit`(bytes: Int) {
        memory.occupy(bytes)
        #expect(memory.excessBytes == bytes - 16_000)
        #expect(memory.isExhausted == (bytes > 30_000))
        #expect(memory.isFarOverLimit == (bytes > 64_000))
    }

    @Test mutating func `only a small member or a node's only member may use the memory reserve`() {
        let (large, small, medium) = (append(16_000), append(2_000), append(2_001))
        #expect(memory.limit(for: small, amongServers: 3) == 32_000)
        #expect(memory.limit(for: medium, amongServers: 3) == 31_000)
        #expect(memory.limit(for: large, amongServers: 1) == 32_000)
    }

    @Test mutating func `the largest memory table is remeasured only while flushes are due`() {
        let (largest, large, small, medium) = (append(24_000), append(16_000), append(2_000), append(3_000))
        memory.remove(largest)
        #expect(memory.limit(for: medium, amongServers: 3) == 32_000)
        memory.measureLargest(of: [large, small, medium])
        #expect(memory.limit(for: medium, amongServers: 3) == 31_000)
        #expect(memory.limit(for: small, amongServers: 3) == 32_000)
        memory.remove(large)
        let tiny = append(100)
        memory.measureLargest(of: [small, medium, tiny])
        #expect(memory.limit(for: tiny, amongServers: 3) == 31_000)
    }

    @Test mutating func `memory counts as exhausted until rejected commands would fit or the flag is cleared`() {
        memory.occupy(21_001)
        memory.recordRefusal(of: 10_000, serverLimit: 31_000)
        #expect(memory.isExhausted)
        memory.vacate(1)
        #expect(!memory.isExhausted)
        memory.occupy(1)
        memory.clearRefusal()
        #expect(!memory.isExhausted)
    }

    @Test(arguments: [16_000, 16_001])
    mutating func `rejecting commands larger than half the limit does not mark memory exhausted`(bytes: Int) {
        memory.occupy(20_000)
        memory.recordRefusal(of: bytes, serverLimit: 32_000)
        #expect(memory.isExhausted == (bytes == 16_000))
    }
}
