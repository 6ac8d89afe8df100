import CFlotilla

/// CRC32C (Castagnoli, RFC 3720 appendix B.4), the checksum of all stored data and of commands in transit.
@_documentation(visibility: internal)
public enum Checksum {
    /// Returns the checksum of `bytes`. To compute a checksum incrementally, pass the checksum of the preceding bytes.
    @inlinable
    public static func crc32c(_ bytes: UnsafeRawBufferPointer, continuing checksum: UInt32 = 0) -> UInt32 {
        guard let base = bytes.baseAddress else { return checksum }
        return crc32c(base, count: bytes.count, continuing: checksum)
    }

    /// Returns the checksum of `count` bytes at `base`. To compute a checksum incrementally, pass the checksum of the
    /// preceding bytes.
    @inlinable
    public static func crc32c(_ base: UnsafeRawPointer, count: Int, continuing checksum: UInt32 = 0) -> UInt32 {
        flotilla_crc32c(checksum, base, count)
    }

    public static func crc32c(_ bytes: [UInt8]) -> UInt32 { bytes.withUnsafeBytes { crc32c($0) } }
}
