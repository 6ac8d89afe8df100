/// A growable, non-copyable array of trivial values. Unlike `Array`, the list needs no copy-on-write check on each
/// mutation. Those checks would account for a third of the time to encode a short value.
struct ScratchList<Value: BitwiseCopyable>: ~Copyable {
    private var base = UnsafeMutablePointer<Value>.allocate(capacity: 16)
    private var capacity = 16
    private(set) var count = 0

    deinit { base.deallocate() }

    /// The size of the allocated storage, in bytes.
    var reservedBytes: Int { capacity * MemoryLayout<Value>.stride }

    /// A pointer to all values, which is valid until the next append.
    var values: UnsafeMutableBufferPointer<Value> { UnsafeMutableBufferPointer(start: base, count: count) }

    subscript(position: Int) -> Value {
        @inline(__always) unsafeAddress { UnsafePointer(address(of: position)) }
        @inline(__always) unsafeMutableAddress { address(of: position) }
    }

    /// Returns a pointer to the values in `range`, which is valid until the next append.
    @inline(__always)
    subscript(range: Range<Int>) -> UnsafeBufferPointer<Value> {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "a range beyond the end of a list")
        return UnsafeBufferPointer(start: base + range.lowerBound, count: range.count)
    }

    @inline(__always)
    mutating func append(_ value: Value) {
        if count == capacity { grow(by: 1) }
        (base + count).initialize(to: value)
        count += 1
    }

    /// Appends the values in a buffer.
    ///
    /// - Parameter others: The values to append. The buffer must not point into this list, which may be reallocated.
    @inline(__always)
    mutating func append(contentsOf others: UnsafeBufferPointer<Value>) {
        guard let source = others.baseAddress else { return }
        if others.count > capacity - count { grow(by: others.count) }
        (base + count).initialize(from: source, count: others.count)
        count += others.count
    }

    mutating func append(sequence others: some Sequence<Value>) {
        guard others.withContiguousStorageIfAvailable({ append(contentsOf: $0) }) == nil else { return }
        for value in others { append(value) }
    }

    /// Removes all values at or after `position`, and keeps the allocated capacity.
    @inline(__always)
    mutating func remove(from position: Int) {
        precondition(position >= 0 && position <= count, "a position beyond the end of a list")
        count = position
    }

    @inline(__always)
    private func address(of position: Int) -> UnsafeMutablePointer<Value> {
        precondition(position >= 0 && position < count, "a position beyond the end of a list")
        return base + position
    }

    @inline(never)
    private mutating func grow(by more: Int) {
        capacity = max(count + more, 2 * capacity)
        let larger = UnsafeMutablePointer<Value>.allocate(capacity: capacity)
        larger.moveInitialize(from: base, count: count)
        base.deallocate()
        base = larger
    }
}
