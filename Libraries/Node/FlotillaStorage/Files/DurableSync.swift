#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Sync calls that also flush the drive's write cache, which `fsync` and `O_DSYNC` don't do on macOS.
///
/// Each function returns 0 on success. On failure, it returns -1 and sets `errno`.
package enum DurableSync {
    /// Whether a write to a file that was opened with `O_DSYNC` is durable when it returns.
    static var comesWithOpenFlag: Bool {
        #if canImport(Darwin)
            false
        #else
            true
        #endif
    }

    /// Makes a file's data and metadata durable. For a directory, makes the directory entries durable.
    package static func all(_ descriptor: Int32) -> Int32 {
        #if canImport(Darwin)
            if fcntl(descriptor, F_FULLFSYNC) == 0 { return 0 }
            // Fall back to `fsync`, because some network file systems don't support `F_FULLFSYNC`.
            guard errno == ENOTSUP else { return -1 }
        #endif
        return fsync(descriptor)
    }

    /// Makes the data of a file durable, and the metadata that is needed to read it.
    static func data(_ descriptor: Int32) -> Int32 {
        #if canImport(Darwin)
            all(descriptor)
        #else
            fdatasync(descriptor)
        #endif
    }
}
