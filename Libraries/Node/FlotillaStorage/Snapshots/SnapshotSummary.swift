import FlotillaWire
import NIOCore

/// The parts of a snapshot file that are read and verified when it is opened: the header, the metadata and the end
/// block.
struct SnapshotSummary {
    let metadata: SnapshotMetadata
    let end: SnapshotEnd
    /// The start value for the checksums of all blocks.
    let seed: UInt32
    /// The offset of the first block.
    let blocksStart: UInt64

    private let directory: SnapshotDirectory
    private let name: String

    /// The number of log entries that the state machine still needs. The conversion is safe, because `init` checks that
    /// the number is at most the snapshot's last index.
    var liveCount: Int { Int(end.tally.liveIndexes) }

    /// Reads and verifies the header, the metadata and the end block of a snapshot file.
    init(
        _ name: String, in directory: SnapshotDirectory, _ bytes: inout SnapshotBytes
    ) async throws(StorageError) {
        self.name = name
        self.directory = directory
        (metadata, seed, blocksStart) = try await Self.head(name, in: directory, &bytes)
        end = try await Self.end(seed, name, in: directory, &bytes)
        guard end.tally.liveIndexes <= metadata.index.rawValue else {
            throw directory.corrupted(
                name, at: bytes.size - UInt64(SnapshotEnd.byteCount), kind: .snapshotEnd,
                "\(end.tally.liveIndexes) live indexes in a snapshot at \(metadata.index)")
        }
    }

    /// Reads only the metadata of a file, whose other parts may be corrupted.
    static func metadata(of file: SnapshotFile, files: AsyncFiles) async throws(StorageError) -> SnapshotMetadata {
        var bytes = try await SnapshotBytes.open(file.name, in: file.directory, files: files)
        do throws(StorageError) {
            let metadata = try await head(file.name, in: file.directory, &bytes).metadata
            try await bytes.close()
            return metadata
        } catch {
            // Ignore an error from closing the file, so that the original error is thrown.
            _ = try? await bytes.close()
            throw error
        }
    }

    /// Reads and verifies the header and the metadata, which precede the first block.
    private static func head(
        _ name: String, in directory: SnapshotDirectory, _ bytes: inout SnapshotBytes
    ) async throws(StorageError) -> (metadata: SnapshotMetadata, seed: UInt32, blocksStart: UInt64) {
        let (header, seed) = try await header(name, in: directory, &bytes)
        let length = UInt64(header.metadataLength)
        guard length <= SnapshotFormat.metadataBytesMax, length <= bytes.size - SnapshotFormat.fileBytesMin else {
            throw directory.corrupted(name, at: 12, kind: .fileHeader, "metadata of \(length) bytes does not fit")
        }
        return (
            try await metadata(header, name, in: directory, &bytes), seed, UInt64(SnapshotHeader.byteCount) + length
        )
    }

    /// Throws if the metadata does not match the expected cluster, index and term, which come from the file's directory
    /// and name.
    func check(cluster: ClusterID, index: LogIndex, term: Term) throws(StorageError) {
        guard metadata.cluster == cluster || cluster == .none, metadata.index == index, metadata.term == term else {
            throw directory.corrupted(
                name, at: UInt64(SnapshotHeader.byteCount), kind: .fileHeader,
                "it is a snapshot of cluster \(metadata.cluster) at \(metadata.index) of term \(metadata.term) instead "
                    + "of one of cluster \(cluster) at \(index) of term \(term)")
        }
    }

    private static func header(
        _ name: String, in directory: SnapshotDirectory, _ bytes: inout SnapshotBytes
    ) async throws(StorageError) -> (header: SnapshotHeader, seed: UInt32) {
        let start = try await bytes.read(at: 0, count: SnapshotHeader.byteCount, ahead: AlignedMemory.alignment)
        guard let found = start.withUnsafeReadableBytes({ SnapshotHeader.load(from: $0) }) else {
            throw directory.corrupted(name, at: 0, kind: .fileHeader, "its magic or the header's checksum is wrong")
        }
        guard found.header.major == SnapshotFormat.major else {
            throw StorageError(
                .version,
                "\(directory.path(of: name)) has format \(found.header.major), this program reads "
                    + "\(SnapshotFormat.major) only")
        }
        return found
    }

    private static func metadata(
        _ header: SnapshotHeader, _ name: String, in directory: SnapshotDirectory, _ bytes: inout SnapshotBytes
    ) async throws(StorageError) -> SnapshotMetadata {
        let start = UInt64(SnapshotHeader.byteCount)
        func corrupted(_ reason: String) -> StorageError {
            directory.corrupted(
                name, at: start, length: UInt64(header.metadataLength), kind: .fileHeader, "its metadata: \(reason)")
        }
        let encoded = try await bytes.read(
            at: start, count: Int(header.metadataLength), ahead: AlignedMemory.alignment)
        guard encoded.withUnsafeReadableBytes({ Checksum.crc32c($0) }) == header.metadataChecksum else {
            throw corrupted("the checksum does not match")
        }
        var reader = WireReader(encoded)
        do { return try SnapshotMetadata(from: &reader) } catch { throw corrupted(error.message) }
    }

    private static func end(
        _ seed: UInt32, _ name: String, in directory: SnapshotDirectory, _ bytes: inout SnapshotBytes
    ) async throws(StorageError) -> SnapshotEnd {
        let offset = bytes.size - UInt64(SnapshotEnd.byteCount)
        let encoded = try await bytes.read(at: offset, count: SnapshotEnd.byteCount, ahead: AlignedMemory.alignment)
        guard let end = SnapshotEnd.load(from: encoded, seed: seed, offset: offset), end.length == bytes.size else {
            throw directory.corrupted(
                name, at: offset, length: UInt64(SnapshotEnd.byteCount), kind: .snapshotEnd,
                "it has no end block, so it is incomplete")
        }
        return end
    }
}
