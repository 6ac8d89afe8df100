/// The CBOR map that a keyed encoding container writes. A reused container moves from one map to the next.
final class EncodedMap {
    /// The writer, or `nil` while the container is an unused spare.
    private var writer: ValueWriter?
    /// The index of the map in `ValueWriter.containers`.
    private(set) var place: Int
    /// The nesting depth of the map's values.
    private(set) var depth: Int
    /// Whether the map belongs to a spare container, and refers to a writer.
    private(set) var isLent = false

    init(at place: Int, depth: Int, in writer: ValueWriter) {
        (self.writer, self.place, self.depth) = (writer, place, depth)
    }

    /// Moves the map of a spare container.
    func lend(at place: Int, depth: Int, in writer: ValueWriter) {
        if self.writer !== writer { self.writer = writer }
        (self.place, self.depth, isLent) = (place, depth, true)
    }

    /// Releases the writer. The container must be unused.
    func takeBack() { (writer, isLent) = (nil, false) }

    /// Calls `body` with the writer. A map changes only while it is unused, so `body` needs no reference counting.
    @inline(__always)
    func withWriter<Outcome>(_ body: (ValueWriter) throws -> Outcome) rethrows -> Outcome {
        guard let writer = writer.map(Unmanaged.passUnretained) else {
            preconditionFailure("a spare container is used")
        }
        return try writer._withUnsafeGuaranteedRef(body)
    }
}
