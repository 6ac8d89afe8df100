import NIOCore
import Testing

@testable import FlotillaLog

@Suite struct IndirectTests {
    private struct Owner {
        @Indirect var buffer: ByteBuffer?
    }

    @Test func `copies are independent`() {
        var one = Owner()
        #expect(one.buffer == nil)
        one.buffer = ByteBuffer(string: "a")
        var other = one
        other.buffer?.writeString("b")
        #expect(one.buffer == ByteBuffer(string: "a") && other.buffer == ByteBuffer(string: "ab"))
        other.buffer = nil
        #expect(one.buffer != nil && other.buffer == nil)
    }

    @Test func `a buffer grows in place without a copy`() {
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
