import FlotillaWire
import NIOCore

/// Reads an open snapshot file through a buffer of 1 MiB.
struct SnapshotBytes: Sendable {
    /// The length of the file in bytes.
    let size: UInt64

    private let directory: SnapshotDirectory
    private let name: String
    private let file: OpenFile
    private let files: AsyncFiles
    private var memory = AlignedMemory(capacity: 0)
    /// The range of the file that is in memory.
    private var window: Range<UInt64> = 0..<0

    /// Opens a file. Throws `corrupt` if its length is impossible for a snapshot.
    static func open(
        _ name: String, in directory: SnapshotDirectory, files: AsyncFiles
    ) async throws(StorageError) -> SnapshotBytes {
        let path = directory.path(of: name)
        let file = try await asStorageError { () async throws(FileSystemError) in try await files.open(path) }
        do throws(StorageError) {
            let size = try await asStorageError { () async throws(FileSystemError) in try await files.size(path) ?? 0 }
            guard SnapshotFormat.fileBytesMin...SnapshotFormat.fileBytesMax ~= size else {
                throw directory.corrupted(name, at: 0, kind: .fileLength, "\(size) bytes are not a valid snapshot")
            }
            return SnapshotBytes(size: size, directory: directory, name: name, file: file, files: files)
        } catch {
            // Ignore an error from closing the file, so that the original error is thrown.
            _ = try? await files.perform(.close(file))
            throw error
        }
    }

    private init(size: UInt64, directory: SnapshotDirectory, name: String, file: OpenFile, files: AsyncFiles) {
        self.size = size
        self.directory = directory
        self.name = name
        self.file = file
        self.files = files
    }

    func close() async throws(StorageError) {
        try await asStorageError { () async throws(FileSystemError) in try await files.perform(.close(file)) }
    }

    /// Returns exactly `count` bytes from an offset on. The range must be within the file.
    ///
    /// - Parameter ahead: the number of bytes to read from the disk at a time.
    mutating func read(
        at offset: UInt64, count: Int, ahead: Int = SnapshotFormat.transferBytes
    ) async throws(StorageError) -> ByteBuffer {
        precondition(count >= 0 && offset <= size && UInt64(count) <= size - offset, "a read past the end")
        var result = ByteBuffer()
        result.reserveCapacity(count)
        while result.readableBytes < count {
            let next = offset + UInt64(result.readableBytes)
            if !window.contains(next) { try await fill(from: next, count: ahead) }
            let start = Int(next - window.lowerBound)
            let part = min(count - result.readableBytes, Int(window.upperBound - next))
            result.writeBytes(UnsafeRawBufferPointer(rebasing: memory.bytes[start..<start + part]))
        }
        return result
    }

    private mutating func fill(from offset: UInt64, count ahead: Int) async throws(StorageError) {
        // Limit the buffer to the file's size, because many snapshots are small.
        let count = min(ahead, Int(clamping: size))
        if memory.capacity < count { memory = AlignedMemory(capacity: count) }
        // Invalidate the window first, because a failed read may partly overwrite the buffer.
        window = 0..<0
        let target = memory
        let got = try await asStorageError { () async throws(FileSystemError) in
            try await files.read(file, at: offset, count: count, into: target)
        }
        guard got > 0 else {
            throw directory.corrupted(name, at: offset, kind: .fileLength, "it has become shorter than \(size) bytes")
        }
        window = offset..<offset + UInt64(got)
    }
}
