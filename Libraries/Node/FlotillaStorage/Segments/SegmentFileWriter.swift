import FlotillaWire
import NIOCore

/// Writes one segment file under a temporary name.
///
/// The file is written sequentially through a single buffer. The header is written last, when all of its fields are
/// known.
struct SegmentFileWriter: Sendable {
    let number: UInt64
    /// The file's temporary path.
    let temporary: String
    /// Builds the index of the file. Add entries to the index before passing their bytes to `put`.
    var index: SegmentIndexBuilder
    private let file: OpenFile
    private let files: AsyncFiles
    private let chunk: AlignedMemory
    private var isOpen = true
    /// The number of bytes used in `chunk`. The initial value reserves space for the file's header.
    private var filled = SegmentFormat.entriesOffset
    private var written: UInt64 = 0

    /// Creates the file.
    ///
    /// - Parameters:
    ///   - entries: the approximate number of entries.
    ///   - chunk: the write buffer, which no other code may use until the file is finished or abandoned.
    init(
        number: UInt64, temporary: String, entries: Int, chunk: AlignedMemory, bypassesCache: Bool, files: AsyncFiles
    ) async throws(FileSystemError) {
        self.number = number
        self.temporary = temporary
        self.files = files
        self.chunk = chunk
        index = SegmentIndexBuilder(entries: entries)
        try await files.removeIfThere(temporary)
        file = try await files.open(temporary, [.write, .createNew, bypassesCache ? .uncached : []])
    }

    /// Appends `count` bytes of a buffer from `offset` on, counted from its reader index.
    mutating func put(_ bytes: ByteBuffer, from offset: Int, count: Int) async throws(FileSystemError) {
        var done = 0
        while done < count {
            let part = min(count - done, chunk.capacity - filled)
            bytes.withUnsafeReadableBytes { bytes in
                UnsafeMutableRawBufferPointer(start: chunk.base + filled, count: part)
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[offset + done..<offset + done + part]))
            }
            filled += part
            done += part
            if filled == chunk.capacity { try await flush() }
        }
    }

    private mutating func flush() async throws(FileSystemError) {
        guard filled > 0 else { return }
        if written == 0 { clearHeaderBlock() }
        try await files.perform(.write(file, at: written, count: filled, from: chunk))
        try await files.writeOut(file, at: written, count: filled)
        written += UInt64(filled)
        filled = 0
    }

    @discardableResult
    private func clearHeaderBlock() -> UnsafeMutableRawPointer {
        chunk.base.initializeMemory(as: UInt8.self, repeating: 0, count: SegmentFormat.entriesOffset)
        return chunk.base
    }

    /// Writes the index and the header, and makes the file durable. It keeps its temporary name.
    mutating func finish(
        uid: ServerUID, kind: Segment.Kind, salt: UInt64, hiding: Segment.Hiding
    ) async throws(FileSystemError) -> Segment {
        var header = SegmentHeader(
            uid: uid, number: number, kind: kind, salt: salt, first: index.first, last: index.last,
            count: UInt32(index.count), entryBytes: UInt32(index.entryBytes), tailLength: 0, hiding: hiding,
            recordsChecksum: index.recordsChecksum)
        let tail = index.tail(seed: header.seed)
        header.tailLength = UInt64(tail.readableBytes)
        try await put(tail, from: 0, count: tail.readableBytes)
        let copy = ByteBuffer(bytes: Self.encoded(header))
        try await put(copy, from: 0, count: copy.readableBytes)
        // If nothing has been written yet, the whole file is still in the buffer, and is written together with the
        // header in a single write.
        if written > 0 { try await flush() }
        header.store(to: clearHeaderBlock())
        try await files.perform(.write(file, at: 0, count: max(filled, SegmentFormat.entriesOffset), from: chunk))
        try await files.perform(.syncAll(file))
        isOpen = false
        try await files.perform(.close(file))
        return Segment(header, SegmentIndex(index))
    }

    /// Closes and deletes the file.
    func abandon() async {
        // Ignore errors, so that the caller reports the original failure. This cleanup only frees disk space.
        if isOpen { _ = try? await files.perform(.close(file)) }
        _ = try? await files.removeIfThere(temporary)
    }

    private static func encoded(_ header: SegmentHeader) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: SegmentHeader.byteCount)
        bytes.withUnsafeMutableBytes { bytes in if let base = bytes.baseAddress { header.store(to: base) } }
        return bytes
    }
}
