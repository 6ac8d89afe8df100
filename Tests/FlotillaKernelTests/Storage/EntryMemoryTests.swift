import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel

/// The limit in these tests is 32,000 bytes, of which 1,000 bytes are the reserve.
@Suite struct EntryMemoryTests {
    private var memory = EntryMemory(limit: 32_000)

    /// Appends one entry to a table, and returns the table.
    @discardableResult
    private mutating func append(_ bytes: Int, to table: MemoryTable = MemoryTable()) -> MemoryTable {
        memory.append(ByteBuffer(repeating: 0, count: bytes), first: table.lastIndex.next, count: 1, to: table)
        return table
    }

    @Test mutating func `the count follows the changes of a table`() {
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

    @Test mutating func `a recovered table counts until the table is removed`() {
        let table = MemoryTable()
        table.append(ByteBuffer(repeating: 0, count: 500), first: 1, count: 1)
        memory.add(table)
        #expect(memory.bytes == 500)
        append(100, to: table)
        memory.remove(table)
        #expect(memory.bytes == 0)
    }

    @Test mutating func `commands count until they leave their queue`() {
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

    @Test mutating func `additional bytes need the reserve before they exceed the limit`() {
        memory.occupy(20_000)
        #expect(!memory.needsReserve(for: 11_000) && memory.needsReserve(for: 11_001))
        #expect(memory.fits(12_000) && !memory.fits(12_001))
    }

    @Test(arguments: [16_000, 30_000, 30_001, 64_000, 64_002])
    mutating func `the thresholds are fractions of the limit`(bytes: Int) {
        memory.occupy(bytes)
        #expect(memory.excessBytes == bytes - 16_000)
        #expect(memory.isExhausted == (bytes > 30_000))
        #expect(memory.isFarOverLimit == (bytes > 64_000))
    }

    @Test mutating func `only a small server or the only server may use the reserve`() {
        let (large, small, medium) = (append(16_000), append(2_000), append(2_001))
        #expect(memory.limit(for: small, amongServers: 3) == 32_000)
        #expect(memory.limit(for: medium, amongServers: 3) == 31_000)
        #expect(memory.limit(for: large, amongServers: 1) == 32_000)
    }

    @Test mutating func `the largest table is measured only while flushes are due`() {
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

    @Test mutating func `memory is exhausted until refused commands would fit or the refusal is cleared`() {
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
    mutating func `a refusal of more than half of the limit is ignored`(bytes: Int) {
        memory.occupy(20_000)
        memory.recordRefusal(of: bytes, serverLimit: 32_000)
        #expect(memory.isExhausted == (bytes == 16_000))
    }
}
