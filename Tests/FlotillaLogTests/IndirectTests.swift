import NIOCore
import Testing

@testable import FlotillaLog

@Suite struct IndirectTests {
    private struct Owner {
        @Indirect var buffer: ByteBuffer?
    }

    @Test func `changing a copy of an Indirect property does not change the original`() {
        var one = Owner()
        #expect(one.buffer == nil)
        one.buffer = ByteBuffer(string: "a")
        var other = one
        other.buffer?.writeString("b")
        #expect(one.buffer == ByteBuffer(string: "a") && other.buffer == ByteBuffer(string: "ab"))
        other.buffer = nil
        #expect(one.buffer != nil && other.buffer == nil)
    }

    @Test func `a buffer in an Indirect property is modified in place without being copied`() {
        var owner = Owner()
        owner.buffer = ByteBufferAllocator().buffer(capacity: 1_024)
        owner.buffer?.writeInteger(7)
        let place = owner.buffer?.withUnsafeReadableBytes(\.baseAddress)
        for _ in 0..<100 {
            owner.buffer?.writeInteger(7)
            #expect(place != nil && owner.buffer?.withUnsafeReadableBytes(\.baseAddress) == place)
        }
    }
}
