/// A buffer whose address is a multiple of 4 KiB, as direct I/O requires. The buffer is initially filled with zeros.
///
/// The class is `Sendable` without a lock because a buffer has one owner at a time. Code that submits a file operation
/// with the buffer must not access the buffer until the operation has completed. The submission and the completion
/// order all accesses.
@usableFromInline
package final class AlignedMemory: @unchecked Sendable {
    /// The alignment for direct I/O of addresses, file offsets and lengths, in bytes.
    @usableFromInline package static let alignment = 4_096

    /// The address of the first byte.
    package let base: UnsafeMutableRawPointer
    /// The size in bytes, a multiple of the alignment.
    package let capacity: Int

    /// Allocates at least `capacity` bytes.
    package init(capacity: Int) {
        precondition(capacity >= 0, "memory of a negative size")
        self.capacity = max(Self.alignment, Self.roundUp(capacity))
        base = .allocate(byteCount: self.capacity, alignment: Self.alignment)
        base.initializeMemory(as: UInt8.self, repeating: 0, count: self.capacity)
    }

    deinit { base.deallocate() }

    /// A read-only view of the whole buffer.
    package var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: base, count: capacity) }

    /// Rounds `count` up to a multiple of `alignment`.
    @inlinable
    package static func roundUp(_ count: Int) -> Int { (count + alignment - 1) & ~(alignment - 1) }
}
