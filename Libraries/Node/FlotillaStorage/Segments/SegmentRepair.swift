import FlotillaWire
import NIOCore

/// The parameters for repairing a corrupted segment.
package struct RepairOrder: Sendable {
    /// The corrupted segment and the range of its valid entries. All entries in the range are committed.
    package var slice: SegmentSlice
    /// The snapshot that lists the live entries, which the state machine still needs; `nil` if the member has no
    /// snapshot.
    package var snapshot: SnapshotFile?
    /// Up to this index, the repaired segment needs to contain only the snapshot's live entries. The index is at most
    /// the snapshot's last index.
    package var through: LogIndex
    /// The number of the new segment, and a random salt.
    package var number: UInt64
    package var salt: UInt64

    package init(slice: SegmentSlice, snapshot: SnapshotFile?, through: LogIndex, number: UInt64, salt: UInt64) {
        self.slice = slice
        self.snapshot = snapshot
        self.through = through
        self.number = number
        self.salt = salt
    }
}

/// A background job that repairs a corrupted segment with entries from other members.
///
/// The repaired segment is written as a compacted segment, so it replaces the corrupted segment atomically even if the
/// node crashes.
struct SegmentRepair {
    let files: SegmentFiles
    let reader: SegmentReader
    let order: RepairOrder
    /// The log entries that the snapshot needs.
    let live: LiveIndexes

    /// The entries that the new segment must contain.
    private var needed: [LogIndex] {
        let range = order.slice.range
        let dense = max(range.lowerBound, order.through.next)
        var needed = Array(live.within(range.lowerBound, through: min(range.upperBound, order.through)))
        var next = dense
        while next <= range.upperBound {
            needed.append(next)
            next = next.next
        }
        return needed
    }

    /// Reads every needed entry, and returns the indexes of the entries that are missing or corrupted. An entry is also
    /// considered missing if the disk returns a read error, because most corruption appears that way.
    ///
    /// - Throws: other errors of the file system.
    func missing() async throws(StorageError) -> [LogIndex] {
        let needed = needed
        var missing: [LogIndex] = []
        for index in needed {
            switch await reader.entry(at: index, in: order.slice.segment) {
            case .entry: break
            case .missing: missing.append(index)
            case .unreadable(.failed(let error, let identity)):
                guard error.cause?.isOfCorruption == true else { throw error }
                // An unknown identity means that the segment's index is unreadable, so none of the segment's entries
                // can be located.
                if identity == nil { return needed }
                missing.append(index)
            case .unreadable(.removed), .unreadable(.corrupted(_, nil)): return needed
            case .unreadable(.corrupted): missing.append(index)
            }
        }
        return missing
    }

    /// Writes the readable entries and the entries from other members to a new segment, which is durable when this
    /// method returns.
    ///
    /// - Parameter found: all missing entries, encoded and verified, in ascending order.
    /// - Returns: the new segment; `nil` if none of the old segment's entries is still needed.
    /// - Throws: `corrupt` if another entry has become unreadable, and errors of the file system. In that case the
    ///   member's segments are unchanged.
    func write(_ found: ByteBuffer) async throws(StorageError) -> Segment? {
        let old = order.slice.segment
        var sequence = SegmentSequence(
            files, kind: .compacted(replaces: old.order...old.lastOrder), limits: .format, from: order.number,
            salt: order.salt)
        sequence.hiding = old.hiding
        var found = found
        do throws(StorageError) {
            for index in needed {
                guard let entry = try await entry(at: index, &found) else {
                    throw StorageError(.corrupt, "entry \(index) of \(old.uid) is missing still")
                }
                try await sequence.append(entry)
            }
        } catch {
            await sequence.discard()
            throw error
        }
        return try await sequence.finish().first
    }

    private func entry(at index: LogIndex, _ found: inout ByteBuffer) async throws(StorageError) -> ByteBuffer? {
        let header = found.withUnsafeReadableBytes { bytes in
            bytes.count >= EntryHeader.byteCount ? bytes.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) } : nil
        }
        if let header, header.index == index { return found.readSlice(length: header.entryLength) }
        switch await reader.entry(at: index, in: order.slice.segment) {
        case .entry(let entry): return entry
        case .missing: return nil
        case .unreadable(let error): throw StorageError(error)
        }
    }
}

extension SegmentSet {
    /// Returns the segment with this number and the range of its visible entries; `nil` if the segment does not exist
    /// or has no visible entries.
    package func slice(of number: UInt64) -> SegmentSlice? { shown.first { $0.segment.number == number } }
}
