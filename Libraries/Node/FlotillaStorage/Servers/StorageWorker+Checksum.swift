import CFlotilla
import FlotillaWire
import NIOCore

/// Checksums for comparing the states of a cluster's members.
extension StorageWorker {
    /// Returns the checksum of a member's state as it would be stored in a snapshot, and the size of the serialized
    /// state machine. The checksum does not depend on how the state is divided into blocks.
    func checksum(
        of state: FrozenState, _ uid: ServerUID, _ code: any MachineCodeRunner
    ) async throws(StorageError) -> (UInt32, bytes: Int) {
        var began = flotilla_monotonic_nanoseconds()
        var checksum: UInt32 = 0
        var bytes = 0
        for piece in state.sessions() {
            checksum = piece.withUnsafeReadableBytes { Checksum.crc32c($0, continuing: checksum) }
        }
        do {
            while let piece = try await code.run(.encoding, state.pieces) {
                checksum = piece.withUnsafeReadableBytes { Checksum.crc32c($0, continuing: checksum) }
                bytes += piece.readableBytes
                await files.throttle(since: &began)
            }
        } catch {
            throw StorageError(.machine, "the state machine of \(uid) can't be serialized: \(error)")
        }
        return (checksum, bytes)
    }
}
