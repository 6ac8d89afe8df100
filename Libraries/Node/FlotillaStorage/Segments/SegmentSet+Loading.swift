import FlotillaWire

/// The segments in a member's directory.
package struct LoadedSegments: Sendable {
    /// All corruption that was found, including harmless corruption. If a report that is not harmless names no entries,
    /// none of the member's segments can be trusted, because it is unknown which older entries the corrupted file would
    /// have hidden.
    package private(set) var corruptions: [Corruption] = []
    /// The index and term of each snapshot together with which segments were received. The caller must drop those
    /// segments if the snapshot does not exist.
    package private(set) var installed: [(index: LogIndex, term: Term)] = []

    private let uid: ServerUID
    private var segments: [Segment] = []
    private var highestNumber: UInt64 = 0
    /// The `Segment.order` (rank by age) of each element of `segments`.
    private var orders = RangeSet<UInt64>()
    /// `replacedOrders` holds every `Segment.order` that a readable compacted segment replaces. `replacedBounds` holds
    /// only the lowest and the highest order that each such segment replaces.
    private var replacedOrders = RangeSet<UInt64>()
    private var replacedBounds: Set<UInt64> = []

    init(uid: ServerUID) { self.uid = uid }

    /// The `SegmentSet` of the segments that have been added.
    package var set: SegmentSet {
        var set = SegmentSet(uid: uid, segments: segments)
        set.reserve(through: highestNumber)
        return set
    }

    /// Adds a segment file. Files must be added in descending order of their numbers.
    ///
    /// - Parameters:
    ///   - segment: what the file contains; `nil` if its header can't be read.
    ///   - found: the corruption in the file.
    /// - Returns: whether a newer segment replaces this segment. A replaced segment is not added and replaces no other
    ///   segments, and its corruption is ignored.
    mutating func addFile(_ number: UInt64, _ segment: Segment?, _ found: [Corruption]) -> Bool {
        highestNumber = max(highestNumber, number)
        // Skip a file that a compacted segment has replaced. A compacted segment names the replaced segments by a range
        // of `Segment.order` (rank by age). If a file's header is unreadable, its order is unknown, so skip the file
        // only if its number is a bound of such a range. The segments at those bounds have an order that equals their
        // number.
        guard !(segment.map { replacedOrders.contains($0.order) } ?? replacedBounds.contains(number)) else {
            return true
        }
        if !found.isEmpty { corruptions = found + corruptions }
        guard var segment else { return false }
        if let orders = replacedByLeftFile(segment) { segment.kind = .compacted(replaces: orders) }
        if case .installed(let index, let term) = segment.kind { installed.insert((index, term), at: 0) }
        if case .compacted(let replaced) = segment.kind, segment.isReadable {
            replacedOrders.insert(contentsOf: Self.halfOpen(replaced))
            replacedBounds.formUnion([replaced.lowerBound, replaced.upperBound])
        }
        orders.insert(contentsOf: Self.halfOpen(segment.order...segment.order))
        segments.append(segment)
        return false
    }

    /// Detects a compacted segment that was never added to the member's `SegmentSet`, because its compaction failed and
    /// could not delete the file. Such a leftover is recognized by a newer segment that replaces some of the same
    /// segments.
    ///
    /// The leftover must not replace the remaining original segments. They may be the only visible source of their
    /// entries, because the newer segment hides the leftover's copies.
    ///
    /// - Returns: the reduced range of orders that a leftover replaces; `nil` for any other segment.
    private func replacedByLeftFile(_ segment: Segment) -> ClosedRange<UInt64>? {
        guard case .compacted(let replaced) = segment.kind,
            !orders.isDisjoint(RangeSet(Self.halfOpen(replaced).dropFirst()))
        else { return nil }
        return replaced.lowerBound...replaced.lowerBound
    }

    /// Converts a closed range of `Segment.order` values to a half-open range. Excludes `UInt64.max` to avoid an
    /// overflow, which is safe because no segment has that number.
    private static func halfOpen(_ orders: ClosedRange<UInt64>) -> Range<UInt64> {
        orders.lowerBound..<min(orders.upperBound, .max - 1) + 1
    }
}

extension SegmentSet {
    /// Loads a member's segments when the node starts. Deletes unfinished files and segments that a compacted segment
    /// replaces. Reads the header and index of the other segments, but not their entries.
    ///
    /// - Throws: `version` for an unknown format, and errors of the file system. Corruption is returned, not thrown.
    package static func load(
        directory: String, uid: ServerUID, files: AsyncFiles
    ) async throws(StorageError) -> LoadedSegments {
        let segmentFiles = SegmentFiles(directory: directory, uid: uid, files: files)
        var loaded = LoadedSegments(uid: uid)
        var replaced: [UInt64] = []
        for number in try await numbers(segmentFiles).reversed() {
            let opened: (file: OpenFile, reader: SegmentFileReader)?
            do throws(StorageError) {
                opened = try await StorageError.retryingReads { () async throws(StorageError) in
                    try await segmentFiles.open(number)
                }
            } catch {
                // Treat an unreadable file as corrupted, so that the read error affects only this member and not the
                // whole node.
                guard error.isOfCorruption else { throw error }
                let corruption = Corruption(
                    file: segmentFiles.path(number), offset: 0, kind: .fileHeader, server: uid, isRefusal: true)
                if loaded.addFile(number, nil, [corruption]) { replaced.append(number) }
                continue
            }
            guard let (file, reader) = opened else { continue }
            do throws(FileSystemError) { try await files.perform(.close(file)) } catch { throw StorageError(error) }
            if loaded.addFile(number, reader.segment, reader.corruptions) { replaced.append(number) }
        }
        try await segmentFiles.remove(replaced)
        return loaded
    }

    /// Returns the numbers of all segment files in ascending order. Also deletes temporary files and syncs the
    /// directory.
    private static func numbers(_ segmentFiles: SegmentFiles) async throws(StorageError) -> [UInt64] {
        let files = segmentFiles.files
        let directory = segmentFiles.directory
        do throws(FileSystemError) {
            var numbers: [UInt64] = []
            for name in try await files.list(directory) {
                if name.hasSuffix(".tmp") {
                    try await files.removeIfThere("\(directory)/\(name)")
                } else if let number = SegmentFormat.number(ofFile: name) {
                    numbers.append(number)
                }
            }
            // Sync the directory, because the process that wrote the segments may have been killed before their names
            // were durable.
            try await files.perform(.syncDirectory(path: directory))
            return numbers.sorted()
        } catch {
            if error.isNotFound { return [] }
            throw StorageError(error)
        }
    }
}
