import CFlotilla
import NIOCore

/// Some lines of memory that will be needed soon, and can be fetched into the processor's cache meanwhile.
///
/// It is only a hint. It keeps nothing alive and is never read through, so it does no harm if the memory has been freed.
@usableFromInline
package struct MemoryRange: Equatable, Sendable {
    /// The address of the first line. Its lowest six bits, which are zero, hold the number of lines.
    @usableFromInline var packed: UInt

    @inlinable static var lineBytes: UInt { 64 }

    /// No memory.
    @inlinable package init() { packed = 0 }

    /// Bytes from an address on; at most 63 lines of them.
    @inlinable
    package init(_ start: UnsafeRawPointer?, bytes: Int) {
        let address = UInt(bitPattern: start)
        let lines =
            (address % Self.lineBytes &+ UInt(truncatingIfNeeded: bytes) &+ Self.lineBytes &- 1) / Self.lineBytes
        packed = address & ~(Self.lineBytes - 1) | min(lines, Self.lineBytes - 1)
    }

    /// The first bytes of an object.
    @inlinable
    package init(of object: AnyObject, bytes: Int) {
        self.init(Unmanaged.passUnretained(object).toOpaque(), bytes: bytes)
    }

    /// The header of an array, and its elements if they take no more than a number of bytes.
    package init<Element>(of array: [Element], upTo limit: Int = 256) {
        guard !array.isEmpty else {
            self.init()
            return
        }
        let headerBytes = 32
        let bytes = array.count * MemoryLayout<Element>.stride
        self = array.withUnsafeBytes { elements in
            MemoryRange(
                elements.baseAddress.map { $0 - headerBytes }, bytes: headerBytes + (bytes <= limit ? bytes : 0))
        }
    }

    /// The object that manages the bytes of a buffer.
    @inlinable
    package init(ownerOf buffer: ByteBuffer) {
        self = buffer.withVeryUnsafeBytesWithStorageManagement { MemoryRange($1.toOpaque(), bytes: 40) }
    }

    /// Bytes of a buffer from an index on, written or not.
    @inlinable
    package init(of buffer: ByteBuffer, from index: Int, bytes: Int) {
        self = buffer.withVeryUnsafeBytes { MemoryRange($0.baseAddress.map { $0 + index }, bytes: bytes) }
    }

    /// Has the processor fetch the lines, without waiting for them.
    @inlinable @inline(__always)
    package func prefetch() {
        var (address, count) = (packed, packed % Self.lineBytes)
        while count > 0 {
            flotilla_prefetch(address)
            address &+= Self.lineBytes
            count &-= 1
        }
    }
}
