import NIOCore
import Testing

@testable import FlotillaEngine

@Suite struct SharedChunkTests {
    private func bytes(_ number: Int) -> ByteBuffer {
        ByteBuffer(repeating: UInt8(truncatingIfNeeded: number), count: 1 + number * 37 % 5_000)
    }

    @Test func `a copy stays unchanged while later copies are made and released`() {
        var chunk = SharedChunk()
        var kept: [(number: Int, copy: ByteBuffer)] = []
        for number in 0..<3_000 {
            let copy = chunk.copy(bytes(number))
            if number % 101 == 0 { kept.append((number, copy)) }
        }
        #expect(kept.allSatisfy { $0.copy == bytes($0.number) })
    }

    @Test func `writing to one copy does not change another copy`() {
        var chunk = SharedChunk()
        var first = chunk.copy(ByteBuffer(string: "one"))
        let second = chunk.copy(ByteBuffer(string: "two"))
        first.writeString("more")
        #expect(first == ByteBuffer(string: "onemore") && second == ByteBuffer(string: "two"))
    }

    @Test func `a buffer that is longer than a chunk is copied whole`() {
        var chunk = SharedChunk()
        let long = ByteBuffer(repeating: 7, count: 200_000)
        let copy = chunk.copy(long)
        #expect(copy == long)
    }

    @Test func `a chunk's memory is reused after its copies are released`() {
        var chunk = SharedChunk()
        var addresses: Set<UnsafeRawPointer?> = []
        for _ in 0..<100 {
            addresses.insert(chunk.copy(ByteBuffer(repeating: 1, count: 40_000)).withUnsafeReadableBytes(\.baseAddress))
        }
        #expect(addresses.count <= 2)
    }
}
