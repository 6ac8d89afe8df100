import FlotillaWire
import NIOCore

/// The file `highest` in the write-ahead log's directory, which records the sequence number of the log's last file.
///
/// Without this record, a log whose newest files are missing would look like a shorter log, and a log without any files
/// would look like a new log. A log file's number is therefore made durable in `highest` before the first batch is
/// written to that file. Recovery rejects a log if a needed file up to this number is missing.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 8 | `FLOTHIGH` |
/// | 8 | 2 | major version |
/// | 10 | 2 | minor version |
/// | 12 | 4 | CRC32C of the 24 bytes that follow |
/// | 16 | 16 | NodeID |
/// | 32 | 8 | highest sequence number of a file that may hold batches |
struct HighestFile {
    static let name = "highest"
    private static let magic: UInt64 = 0x4847_4948_544f_4c46
    private static let byteCount = 40

    let directory: String
    let nodeID: NodeID
    let files: AsyncFiles

    /// The file's path.
    var path: String { "\(directory)/\(Self.name)" }

    /// Returns the recorded sequence number, or 0 if `highest` does not exist because no log file has been prepared
    /// yet.
    func read() async throws(StorageError) -> UInt64 {
        let memory = AlignedMemory(capacity: WALFormat.blockBytes)
        let count = try await asStorageError { () async throws(FileSystemError) -> Int? in
            guard try await files.size(path) != nil else { return nil }
            return try await files.with(path) { (file) async throws(FileSystemError) in
                try await files.read(file, at: 0, count: WALFormat.blockBytes, into: memory)
            }
        }
        guard let count else { return 0 }
        return try decode(UnsafeRawBufferPointer(rebasing: memory.bytes[..<count]))
    }

    private func decode(_ bytes: UnsafeRawBufferPointer) throws(StorageError) -> UInt64 {
        func corrupted(_ reason: String) -> StorageError {
            StorageError(
                .corrupt,
                """
                \(path) is corrupted: \(reason). It records the newest write-ahead log file; restore a copy that was \
                made after the node last stopped
                """,
                corruptions: [Corruption(file: path, offset: 0, kind: .fileHeader)])
        }
        guard bytes.count == Self.byteCount, bytes.little(UInt64.self, at: 0) == Self.magic else {
            throw corrupted("it has the wrong file type or length (\(bytes.count) bytes)")
        }
        guard Checksum.crc32c(UnsafeRawBufferPointer(rebasing: bytes[16...])) == bytes.little(UInt32.self, at: 12)
        else {
            throw corrupted("its checksum does not match")
        }
        let major = bytes.little(UInt16.self, at: 8)
        guard major == WALFormat.major else {
            throw StorageError(.version, "\(path) has format \(major), this program reads \(WALFormat.major) only")
        }
        guard NodeID(high: bytes.little(UInt64.self, at: 16), low: bytes.little(UInt64.self, at: 24)) == nodeID else {
            throw StorageError(.wrongNode, "\(path) belongs to another node's log")
        }
        return bytes.little(UInt64.self, at: 32)
    }

    /// Durably replaces the recorded sequence number.
    func write(_ sequence: UInt64) async throws(FileSystemError) {
        try await writeTemporary(sequence)
        try await confirm()
    }

    /// Writes a sequence number to a temporary file. The old number stays in effect until `confirm` is called, so a
    /// lack of disk space is detected before anything depends on the new number.
    func writeTemporary(_ sequence: UInt64) async throws(FileSystemError) {
        var body = ByteBuffer()
        body.writeIdentifier(nodeID)
        body.writeLittle(sequence)
        var buffer = ByteBuffer()
        buffer.writeLittle(Self.magic)
        buffer.writeLittle(WALFormat.major)
        buffer.writeLittle(WALFormat.minor)
        buffer.writeLittle(body.withUnsafeReadableBytes { Checksum.crc32c($0) })
        buffer.writeImmutableBuffer(body)
        let memory = AlignedMemory(capacity: WALFormat.blockBytes)
        buffer.withUnsafeReadableBytes { bytes in
            guard let base = bytes.baseAddress else { return }
            memory.base.copyMemory(from: base, byteCount: bytes.count)
        }
        try await files.writeTemporary(Self.name, in: directory, count: buffer.readableBytes, from: memory)
    }

    /// Puts the sequence number from `writeTemporary` into effect by durably renaming the temporary file.
    func confirm() async throws(FileSystemError) { try await files.renameTemporary(Self.name, in: directory) }
}
