/// The bookkeeping for one value or nested container that is still being encoded. Element indexes refer to
/// `ValueWriter.elements`.
struct OpenContainer {
    enum Kind {
        /// Nothing has been encoded yet. A type that encodes nothing stays in this state, and is written as an empty
        /// map.
        case nothing
        /// A single value, written through a single-value container.
        case value
        case map
        case list
        /// An unordered list, whose elements are sorted to make the encoding deterministic.
        case set
        /// An unordered list of alternating keys and values, whose pairs are sorted to make the encoding deterministic.
        case pairs

        var isSorted: Bool {
            switch self {
            case .map, .set, .pairs: true
            case .nothing, .value, .list: false
            }
        }
    }

    /// Where a value belongs in the enclosing container.
    struct Slot {
        static var top: Slot { Slot(outer: none, position: 0) }

        /// The index of the enclosing container.
        var outer: Int
        /// In a map, the offset of the field's name in `ValueWriter.bytes`. In a list, the index of the element.
        var position: Int
    }

    /// The sentinel index that means "no element" or "no container".
    static let none = -1

    /// The type that is being encoded, or `Void` for a nested container.
    var type: any Any.Type
    var slot: Slot
    var kind = Kind.nothing
    /// The number of values in a list, or the number of fields in a map.
    var count = 0
    var first = none
    var last = none
    /// The index of the map's table in `ValueWriter.nestedPlaces`.
    var nestedPlaces = none
    /// Whether the list contains only raw bytes from `encode(contentsOf:)`, and is therefore written as a CBOR byte
    /// string.
    var isOfBytes = false

    init(type: any Any.Type, at slot: Slot) { (self.type, self.slot) = (type, slot) }
}

/// A node in the linked list of a container's contents. Covers one field, one list value, or several adjacent list
/// values.
struct Element {
    /// The range of the element's bytes in `ValueWriter.bytes`.
    var start: Int
    var end: Int
    /// The element's first eight bytes as a big-endian integer, which is enough for most comparisons during sorting.
    var beginning: UInt64 = 0
    /// The index of the next element of the same container, or `OpenContainer.none`.
    var next = OpenContainer.none
    /// The index of the nested container whose encoding follows the element's bytes, or `OpenContainer.none`.
    var inner = OpenContainer.none
    /// Whether the element's bytes are raw `UInt8` values instead of encoded CBOR items.
    var isRaw = false
}
