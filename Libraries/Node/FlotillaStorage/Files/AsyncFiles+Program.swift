import CFlotilla
import FlotillaWire

/// Identifies the running executable by the contents of its file.
extension AsyncFiles {
    /// Returns a fingerprint of an executable, made from the length and the checksum of its file. Dynamically linked
    /// libraries are not included.
    ///
    /// - Returns: `nil` if the task was cancelled.
    package func identityOfProgram(at path: String = RunningProgram.path) async throws(FileSystemError) -> UInt64? {
        try await with(path) { (file) async throws(FileSystemError) in
            let memory = AlignedMemory(capacity: Self.burstBytes)
            var (length, checksum): (UInt64, UInt32) = (0, 0)
            var began = flotilla_monotonic_nanoseconds()
            while !Task.isCancelled {
                let count = try await read(file, at: length, count: memory.capacity, into: memory)
                guard count > 0 else { return length << 32 | UInt64(checksum) }
                checksum = Checksum.crc32c(memory.base, count: count, continuing: checksum)
                length += UInt64(count)
                await throttle(since: &began)
            }
            return nil
        }
    }
}
