import FlotillaWire

/// The header of a write-ahead log file, and whether the file holds batches.
struct WALFileSummary {
    /// What a file holds.
    enum Content: Equatable {
        /// The file contains batches. `first` is the number of the first batch; `nil` if that batch's header can't be
        /// read.
        case batches(first: UInt64?)
        /// The file was preallocated but never used.
        case empty
        /// The file contains only a torn (partially written) first batch.
        case torn
    }

    let path: String
    /// The sequence number in the file's name.
    let sequence: UInt64
    let size: UInt64
    /// The header; `nil` if both copies are corrupted.
    private(set) var header: WALFileHeader?
    private(set) var content = Content.empty
    private(set) var corruptions: [Corruption] = []

    init(path: String, sequence: UInt64, size: UInt64) {
        self.path = path
        self.sequence = sequence
        self.size = size
    }

    /// Creates the summary of a file that can't be read. Such a file is assumed to contain batches.
    init(unreadable path: String, sequence: UInt64) {
        self.init(path: path, sequence: sequence, size: 0)
        content = .batches(first: nil)
    }

    /// Whether the file contains batches, or is unreadable and may contain batches.
    var hasBatches: Bool { if case .batches = content { true } else { false } }

    /// The number of the file's first batch, if known.
    var firstBatch: UInt64? { if case .batches(let first) = content { first } else { nil } }

    /// Reads the header from the beginning of the file. Throws if the file belongs to another node or has an
    /// unsupported major version.
    mutating func readHeader(_ bytes: UnsafeRawBufferPointer, nodeID: NodeID) throws(StorageError) {
        let first = WALFileHeader(from: bytes, at: 0)
        let copy = WALFileHeader(from: bytes, at: WALFileHeader.copyOffset)
        header = first ?? copy
        guard let header else { return }
        guard header.major == WALFormat.major else {
            throw StorageError(
                .version, "\(path) has format \(header.major), this program reads \(WALFormat.major) only")
        }
        guard header.nodeID == nodeID else {
            throw StorageError(.wrongNode, "\(path) belongs to node \(header.nodeID), not to \(nodeID)")
        }
        checkHeaderBlock(bytes, first: first, copy: copy)
    }

    private mutating func checkHeaderBlock(
        _ bytes: UnsafeRawBufferPointer, first: WALFileHeader?, copy: WALFileHeader?
    ) {
        if first == nil { note(.padding, at: 0) }
        if copy == nil { note(.padding, at: WALFileHeader.copyOffset) }
        for start in [0, WALFileHeader.copyOffset] {
            let rest = start + WALFileHeader.byteCount..<start + WALFileHeader.copyOffset
            if bytes.count >= rest.upperBound, !UnsafeRawBufferPointer(rebasing: bytes[rest]).isZero {
                note(.padding, at: rest.lowerBound)
            }
        }
    }

    /// Looks for a batch header in the block after the file header. Returns `false` if there is no valid batch header.
    mutating func findFirstBatch(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard let header, bytes.count >= 2 * WALFormat.blockBytes else { return false }
        // The batch may be longer than the bytes that were read, so only its header is verified.
        let block = UnsafeRawBufferPointer(rebasing: bytes[WALFormat.blockBytes...])
        guard let batch = WALBatchHeader.load(from: block, at: WALFormat.blockBytes, seed: header.seed) else {
            return false
        }
        content = .batches(first: batch.header.number)
        checkAgainstName()
        return true
    }

    /// Scans a whole file that does not begin with a valid batch, to determine whether the file is empty, torn or
    /// contains later batches.
    mutating func search(_ window: WALFileWindow) async throws(StorageError) {
        guard let header else {
            // A file gets its final name only after its header is durable, so a missing header is corruption. Assume
            // that the file contained batches, even if it is now all zeros.
            content = .batches(first: nil)
            note(.fileHeader, at: 0)
            return
        }
        // Ignore data from the previous use of a reused file. Such a file gets its new header before its new name, so
        // if the sequence numbers in the header and the name differ, the header is corrupted and the data can't be
        // assumed to be old.
        let isUnused = header.isReused && header.sequence == sequence
        let (batch, usedBytes) = try await window.search(from: WALFormat.blockBytes, seed: header.seed) { _, _, _ in
            true
        }
        content = batch != nil ? .batches(first: nil) : usedBytes == 0 || isUnused ? .empty : .torn
        checkAgainstName()
    }

    /// Reports corruption if the sequence number or the length in the header differs from the file's name or size. A
    /// mismatch is ignored for an unused file.
    private mutating func checkAgainstName() {
        guard let header, content != .empty else { return }
        if header.sequence != sequence { note(.fileHeader, at: 16) }
        if header.length != size { note(.fileLength, at: min(size, header.length)) }
    }

    private mutating func note(_ kind: Corruption.Kind, at offset: UInt64) {
        corruptions.append(Corruption(file: path, offset: offset, kind: kind))
    }

    private mutating func note(_ kind: Corruption.Kind, at offset: Int) { note(kind, at: UInt64(offset)) }
}
