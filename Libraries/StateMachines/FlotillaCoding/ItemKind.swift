/// The major type of a CBOR item, stored in the upper three bits of its initial byte (RFC 8949, section 3.1). The lower
/// five bits hold the item's argument, or the number of argument bytes that follow.
enum ItemKind: UInt8 {
    case unsigned = 0
    case negative = 1
    case bytes = 2
    case text = 3
    case list = 4
    case map = 5
    case tag = 6
    case simple = 7

    /// Extracts the major type from the initial byte of a CBOR item.
    @inline(__always)
    init(of first: UInt8) {
        // All eight values of three bits are cases, in order. The compiler does not inline `init(rawValue:)`.
        self = unsafeBitCast(first >> 5, to: ItemKind.self)
    }

    /// The values of an initial byte's lower five bits which indicate that an argument of 1, 2, 4 or 8 bytes follows.
    static let numberFollows: ClosedRange<UInt8> = 24...27

    /// The one-byte CBOR encodings of `false`, `true` and null.
    static let no: UInt8 = 0xf4
    static let yes: UInt8 = 0xf5
    static let null: UInt8 = 0xf6
    /// CBOR's `undefined`, which marks a value that could not be encoded. The decoder always rejects this byte.
    static let undefined: UInt8 = 0xf7
    /// The initial bytes of half-, single- and double-precision floating-point numbers.
    static let half: UInt8 = 0xf9
    static let single: UInt8 = 0xfa
    static let double: UInt8 = 0xfb
}

extension ScratchList<UInt8> {
    /// Appends the head of a CBOR item with the major type `kind` and the argument `number`, in the shortest encoding.
    @inline(__always)
    mutating func append(_ kind: ItemKind, _ number: UInt64) {
        let kind = kind.rawValue << 5
        guard number >= 24 else { return append(kind | UInt8(truncatingIfNeeded: number)) }
        let power: UInt8 = number < 1 << 8 ? 0 : number < 1 << 16 ? 1 : number < 1 << 32 ? 2 : 3
        append(kind | (24 + power), number, size: 1 << Int(power))
    }

    /// Appends the initial byte `first`, followed by the low `size` bytes of `number` in big-endian order.
    mutating func append(_ first: UInt8, _ number: UInt64, size: Int) {
        append(first)
        // Copying eight bytes and removing the excess is faster than a copy of variable length.
        withUnsafeBytes(of: (number &<< UInt64(truncatingIfNeeded: 64 - 8 * size)).bigEndian) {
            append(contentsOf: $0.assumingMemoryBound(to: UInt8.self))
        }
        remove(from: count - 8 + size)
    }
}
