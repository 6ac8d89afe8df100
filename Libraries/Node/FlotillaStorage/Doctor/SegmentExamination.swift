import FlotillaWire

/// Verifies one segment file, entry by entry.
struct SegmentExamination {
    /// The maximum size of one read, unless a single entry is longer.
    private static let readBytes = 1 << 20

    private let segmentFiles: SegmentFiles
    private let number: UInt64
    private let needs: [LogIndex]
    private var memory = AlignedMemory(capacity: 0)
    /// Corruption that has not been reported yet, because it may extend into the next entry. Adjacent corrupted entries
    /// are reported as one finding.
    private var pending: Corruption?
    private var verified: UInt64 = 0
    /// The indexes of the entries that the segment should contain but does not.
    private(set) var missing: [LogIndex] = []

    /// - Parameter needs: the entries that the segment must contain.
    init(_ segmentFiles: SegmentFiles, _ number: UInt64, needs: [LogIndex]) {
        self.segmentFiles = segmentFiles
        self.number = number
        self.needs = needs
    }

    private var files: AsyncFiles { segmentFiles.files }
    private var path: String { segmentFiles.path(number) }

    /// Verifies the whole file.
    mutating func run(_ log: inout FindingLog) async {
        log.count(bytes: (try? await files.size(path)) ?? 0)
        do throws(StorageError) {
            guard let (file, reader) = try await segmentFiles.open(number) else {
                log.problem(path, server: segmentFiles.uid, "the file no longer exists", advice: Advice.server)
                return
            }
            for corruption in reader.corruptions { log.add(corruption, advice: Advice.server) }
            if let header = reader.header, let index = reader.index {
                missing = needs.filter { index.position(of: $0) == nil }
                let segment = SegmentFile(path: path, file: file, header: header, index: index)
                await verify(segment, size: reader.size, &log)
            }
            // The file was only read, so a failed close loses nothing.
            _ = try? await files.perform(.close(file))
        } catch {
            log.add(error, file: path, at: 8, server: segmentFiles.uid, advice: Advice.server)
        }
    }

    /// Verifies each entry, and then checks that the segment's index matches the entries.
    private mutating func verify(_ segment: SegmentFile, size: UInt64, _ log: inout FindingLog) async {
        var builder = SegmentIndexBuilder(entries: segment.index.count)
        var position = 0
        while position < segment.index.count {
            let last = segment.index.furthest(
                from: position, through: segment.index.count - 1, limit: Self.readBytes)
            do throws(FileSystemError) {
                let bytes = try await read(position, through: last, of: segment, size: size)
                for place in position...last { verify(place, of: segment, in: bytes, from: position, &builder, &log) }
            } catch {
                reportPending(&log)
                let entries = segment.index.record(at: position).index...segment.index.record(at: last).index
                log.problem(
                    path, at: offset(of: position, in: segment), server: segmentFiles.uid, entries: entries,
                    "the entries can't be read: \(error)", advice: Advice.fileSystem)
            }
            position = last + 1
        }
        reportPending(&log)
        log.count(entries: verified)
        guard builder.count == segment.index.count, !builder.isDescribed(by: segment) else { return }
        log.problem(
            path, at: segment.header.tailOffset, server: segmentFiles.uid,
            entries: segment.index.first...segment.index.last,
            "the index of the segment does not match its entries", advice: Advice.server)
    }

    private func offset(of position: Int, in segment: SegmentFile) -> UInt64 {
        UInt64(SegmentFormat.entriesOffset + segment.index.record(at: position).offset)
    }

    /// Reads the entries at positions `first` through `last` of the segment. Returns fewer bytes only if the file is
    /// too short.
    private mutating func read(
        _ first: Int, through last: Int, of segment: SegmentFile, size: UInt64
    ) async throws(FileSystemError) -> UnsafeRawBufferPointer {
        let start = offset(of: first, in: segment)
        let wanted = segment.index.end(of: last) - segment.index.record(at: first).offset
        // Limit the read to the file size, so that a corrupted length can't cause a large allocation.
        let count = min(wanted, Int(clamping: size - min(size, start)))
        if memory.capacity < count { memory = AlignedMemory(capacity: count) }
        let got = try await files.read(segment.file, at: start, count: count, into: memory)
        return UnsafeRawBufferPointer(rebasing: memory.bytes[..<got])
    }

    private mutating func verify(
        _ position: Int, of segment: SegmentFile, in bytes: UnsafeRawBufferPointer, from first: Int,
        _ builder: inout SegmentIndexBuilder, _ log: inout FindingLog
    ) {
        let base = segment.index.record(at: first).offset
        var corruption = segment.corruption(at: position, in: bytes, from: base)
        if corruption == nil {
            let start = segment.index.record(at: position).offset - base
            let entry = UnsafeRawBufferPointer(rebasing: bytes[start..<start + segment.length(at: position)])
            if !builder.add(entry) { corruption = segment.corruption(.entryBody, at: position) }
        }
        guard let corruption else {
            verified += 1
            return
        }
        if let joined = pending?.joined(with: corruption) {
            pending = joined
        } else {
            reportPending(&log)
            pending = corruption
        }
    }

    private mutating func reportPending(_ log: inout FindingLog) {
        if let pending { log.add(pending, advice: Advice.server) }
        pending = nil
    }
}

extension SegmentIndexBuilder {
    /// Adds a verified entry. Returns `false` if the entry is a cluster configuration that can't be decoded.
    fileprivate mutating func add(_ entry: UnsafeRawBufferPointer) -> Bool {
        guard let base = entry.baseAddress, add(header: base) else { return true }
        do throws(WireError) {
            try addConfiguration(UnsafeRawBufferPointer(rebasing: entry[EntryHeader.byteCount...]))
            return true
        } catch { return false }
    }

    /// Whether a segment's header and index match the entries that were added.
    fileprivate func isDescribed(by segment: SegmentFile) -> Bool {
        segment.header.recordsChecksum == recordsChecksum && segment.index.termRuns == termRuns
            && segment.index.configurations == configurations && segment.index.lastTime == lastTime
    }
}

extension Corruption {
    /// Merges this corruption report with `next`. Returns `nil` unless both reports are of the same kind and cover
    /// adjacent entries in the same file.
    fileprivate func joined(with next: Corruption) -> Corruption? {
        guard kind == next.kind, file == next.file, offset + length == next.offset, let entries,
            let others = next.entries
        else { return nil }
        return Corruption(
            file: file, offset: offset, length: length + next.length, kind: kind, server: server,
            entries: entries.lowerBound...others.upperBound)
    }
}
