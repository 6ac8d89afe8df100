import CFlotilla
import NIOCore

/// A range of cache lines that will be needed soon, and that the processor can prefetch.
///
/// The range is only a hint. It does not retain the memory and is never dereferenced, so prefetching freed memory is
/// harmless.
@usableFromInline
package struct MemoryRange: Equatable, Sendable {
    /// The address of the first cache line. The address is aligned, so its lowest six bits store the number of lines.
    @usableFromInline var packed: UInt

    @inlinable static var lineBytes: UInt { 64 }

    /// Creates an empty range.
    @inlinable package init() { packed = 0 }

    /// Creates a range of `bytes` bytes at `start`, limited to 63 cache lines.
    @inlinable
    package init(_ start: UnsafeRawPointer?, bytes: Int) {
        let address = UInt(bitPattern: start)
        let lines =
            (address % Self.lineBytes &+ UInt(truncatingIfNeeded: bytes) &+ Self.lineBytes &- 1) / Self.lineBytes
        packed = address & ~(Self.lineBytes - 1) | min(lines, Self.lineBytes - 1)
    }

    /// Creates a range that covers the first `bytes` bytes of an object.
    @inlinable
    package init(of object: AnyObject, bytes: Int) {
        self.init(Unmanaged.passUnretained(object).toOpaque(), bytes: bytes)
    }

    /// Creates a range that covers an array's header, and also its elements if they occupy at most `limit` bytes.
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

    /// Creates a range that covers the object that manages a buffer's storage.
    @inlinable
    package init(ownerOf buffer: ByteBuffer) {
        self = buffer.withVeryUnsafeBytesWithStorageManagement { MemoryRange($1.toOpaque(), bytes: 40) }
    }

    /// Creates a range of `bytes` bytes at `index` in a buffer, whether or not the bytes have been written.
    @inlinable
    package init(of buffer: ByteBuffer, from index: Int, bytes: Int) {
        self = buffer.withVeryUnsafeBytes { MemoryRange($0.baseAddress.map { $0 + index }, bytes: bytes) }
    }

    /// Asks the processor to fetch the cache lines, and returns without waiting for them.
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
