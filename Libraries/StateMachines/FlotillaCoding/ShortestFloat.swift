/// Encodes a floating-point number in the shortest CBOR format that preserves every bit. In particular, 0.0 and -0.0
/// have different encodings, because a state machine that divides by them must get the same result after a restart.
enum ShortestFloat {
    /// Appends `number` in the shortest lossless format: half, single or double precision.
    static func append(_ number: Double, to bytes: inout ScratchList<UInt8>) {
        guard let single = single(of: number) else {
            return bytes.append(ItemKind.double, number.bitPattern, size: 8)
        }
        if let half = half(of: single) {
            bytes.append(ItemKind.half, UInt64(half), size: 2)
        } else {
            bytes.append(ItemKind.single, UInt64(single), size: 4)
        }
    }

    /// Decodes the floating-point number with the bit pattern `bits`. Returns `nil` if the number has a shorter
    /// encoding.
    ///
    /// - Parameter first: The initial byte of the item: `ItemKind.half`, `single` or `double`.
    static func number(_ first: UInt8, _ bits: UInt64) -> Double? {
        switch first {
        case ItemKind.half: return double(ofHalf: UInt16(truncatingIfNeeded: bits))
        case ItemKind.single:
            let bits = UInt32(truncatingIfNeeded: bits)
            return half(of: bits) == nil ? double(ofSingle: bits) : nil
        default:
            let number = Double(bitPattern: bits)
            return single(of: number) == nil ? number : nil
        }
    }

    /// Converts `number` to `Float`, or returns `nil` if the conversion would lose precision.
    static func float(_ number: Double) -> Float? { single(of: number).map { Float(bitPattern: $0) } }

    // MARK: Narrowing conversions

    /// Returns the single-precision bit pattern of `number`, or `nil` if single precision cannot represent it exactly.
    private static func single(of number: Double) -> UInt32? {
        guard number.isNaN else {
            let single = Float(number)
            return Double(single) == number ? single.bitPattern : nil
        }
        // Convert a NaN by hand, to preserve its sign and payload bits.
        let bits = number.bitPattern
        guard bits & 0x1fff_ffff == 0 else { return nil }
        return UInt32(bits >> 63) << 31 | 0x7f80_0000 | UInt32(bits >> 29 & 0x7f_ffff)
    }

    /// Converts a single-precision bit pattern to half precision, or returns `nil` if the conversion would lose bits.
    private static func half(of bits: UInt32) -> UInt16? {
        let sign = UInt16(bits >> 31) << 15
        let (exponent, fraction) = (Int(bits >> 23 & 0xff) - 127, bits & 0x7f_ffff)
        switch exponent {
        case -127: return fraction == 0 ? sign : nil
        case -24 ... -15:
            // In this range, a half-precision number is subnormal, and must be a multiple of 2 to the power of -24.
            let (whole, shift) = (fraction | 0x80_0000, UInt32(-1 - exponent))
            return whole & (1 << shift - 1) == 0 ? sign | UInt16(whole >> shift) : nil
        case -14...15:
            return fraction & 0x1fff == 0 ? sign | UInt16(exponent + 15) << 10 | UInt16(fraction >> 13) : nil
        case 128: return fraction & 0x1fff == 0 ? sign | 0x7c00 | UInt16(fraction >> 13) : nil
        default: return nil
        }
    }

    // MARK: Widening conversions

    private static func double(ofSingle bits: UInt32) -> Double {
        let single = Float(bitPattern: bits)
        guard single.isNaN else { return Double(single) }
        return Double(bitPattern: UInt64(bits >> 31) << 63 | 0x7ff << 52 | UInt64(bits & 0x7f_ffff) << 29)
    }

    private static func double(ofHalf bits: UInt16) -> Double {
        let sign = UInt64(bits >> 15) << 63
        let (exponent, fraction) = (UInt64(bits >> 10 & 0x1f), UInt64(bits & 0x3ff))
        switch exponent {
        case 0: return Double(bitPattern: sign | (Double(fraction) * 0x1p-24).bitPattern)
        case 31: return Double(bitPattern: sign | 0x7ff << 52 | fraction << 42)
        default: return Double(bitPattern: sign | (exponent + 1_023 - 15) << 52 | fraction << 42)
        }
    }
}
