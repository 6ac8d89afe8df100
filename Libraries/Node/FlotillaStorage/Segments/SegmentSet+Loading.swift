import FlotillaWire

/// The segments in a server's directory.
package struct LoadedSegments: Sendable {
    /// All damage, including harmless. If a damage names no entries, none of the server's segments can be trusted,
    /// because it is unknown which older entries the file would have hidden.
    package private(set) var damages: [Damage] = []
    /// The snapshots that segments were installed with. The caller must drop these segments if it does not have the
    /// snapshot.
    package private(set) var installed: [(index: LogIndex, term: Term)] = []

    private let uid: ServerUID
    private var segments: [Segment] = []
    private var highestNumber: UInt64 = 0
    /// The orders of `segments`.
    private var orders = RangeSet<UInt64>()
    /// The orders that the readable ones of `segments` replace, and the first and last that each of them does.
    private var replacedOrders = RangeSet<UInt64>()
    private var replacedBounds: Set<UInt64> = []

    init(uid: ServerUID) { self.uid = uid }

    /// Builds the set of segments.
    package var set: SegmentSet {
        var set = SegmentSet(uid: uid, segments: segments)
        set.reserve(through: highestNumber)
        return set
    }

    /// Adds a segment file. Files must be added in descending order of their numbers.
    ///
    /// - Parameters:
    ///   - segment: what the file contains; `nil` if its header can't be read.
    ///   - found: the damage in the file.
    /// - Returns: whether a newer segment replaces this segment. A replaced segment is not added and replaces no
    ///   other segments, and its damage is ignored.
    mutating func addFile(_ number: UInt64, _ segment: Segment?, _ found: [Damage]) -> Bool {
        highestNumber = max(highestNumber, number)
        // Without its header, the order of a file is known only if it is the first or the last that was replaced:
        // these have their numbers for their orders.
        guard !(segment.map { replacedOrders.contains($0.order) } ?? replacedBounds.contains(number)) else {
            return true
        }
        if !found.isEmpty { damages = found + damages }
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

    /// What a compacted segment replaces if it was never in the server's set: its job had failed, and could not delete
    /// the file. A newer segment shows that, because it has replaced some of the same segments.
    ///
    /// The others are still there and may be all that shows their entries, since the newer segment hides those of this
    /// one.
    ///
    /// - Returns: `nil` for all other segments.
    private func replacedByLeftFile(_ segment: Segment) -> ClosedRange<UInt64>? {
        guard case .compacted(let replaced) = segment.kind,
            !orders.isDisjoint(RangeSet(Self.halfOpen(replaced).dropFirst()))
        else { return nil }
        return replaced.lowerBound...replaced.lowerBound
    }

    /// No segment has the highest number, so a range in a file may lose that.
    private static func halfOpen(_ orders: ClosedRange<UInt64>) -> Range<UInt64> {
        orders.lowerBound..<min(orders.upperBound, .max - 1) + 1
    }
}

extension SegmentSet {
    /// Loads a server's segments when the node starts. Deletes unfinished files and segments that a compacted one
    /// replaces, and reads the header and index of the others, but not their entries.
    ///
    /// - Throws: `version` for an unknown format, and errors of the file system. Damage is returned, not thrown.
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
                // An unreadable file counts as damaged, and affects only this server.
                guard error.isOfDamage else { throw error }
                let damage = Damage(
                    file: segmentFiles.path(number), offset: 0, kind: .fileHeader, server: uid, isRefusal: true)
                if loaded.addFile(number, nil, [damage]) { replaced.append(number) }
                continue
            }
            guard let (file, reader) = opened else { continue }
            do throws(FileSystemError) { try await files.perform(.close(file)) } catch { throw StorageError(error) }
            if loaded.addFile(number, reader.segment, reader.damages) { replaced.append(number) }
        }
        try await segmentFiles.remove(replaced)
        return loaded
    }

    /// The numbers of all segments, in ascending order. Makes their names durable.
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
            // The process that wrote them may have been killed before it synced the directory.
            try await files.perform(.syncDirectory(path: directory))
            return numbers.sorted()
        } catch {
            if error.isNotFound { return [] }
            throw StorageError(error)
        }
    }
}
