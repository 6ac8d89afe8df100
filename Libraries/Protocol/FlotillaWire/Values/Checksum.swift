import CFlotilla

/// CRC32C (Castagnoli, RFC 3720 appendix B.4), the checksum of everything that Flotilla stores, and of commands on
/// their way.
@_documentation(visibility: internal)
public enum Checksum {
    /// The checksum of some bytes. To go on from earlier bytes, pass their checksum.
    @inlinable
    public static func crc32c(_ bytes: UnsafeRawBufferPointer, continuing checksum: UInt32 = 0) -> UInt32 {
        guard let base = bytes.baseAddress else { return checksum }
        return crc32c(base, count: bytes.count, continuing: checksum)
    }

    /// The checksum of `count` bytes at `base`. To go on from earlier bytes, pass their checksum.
    @inlinable
    public static func crc32c(_ base: UnsafeRawPointer, count: Int, continuing checksum: UInt32 = 0) -> UInt32 {
        flotilla_crc32c(checksum, base, count)
    }

    public static func crc32c(_ bytes: [UInt8]) -> UInt32 { bytes.withUnsafeBytes { crc32c($0) } }
}
