import FlotillaWire

/// Compaction: finds the segments that no snapshot needs, and rewrites the segments that contain few needed entries.
extension StorageWorker {
    func compact(
        _ order: CompactionOrder, of uid: ServerUID, _ limits: SegmentLimits
    ) async throws(StorageError) -> CompactionOutcome {
        let live = try await neededEntries(order)
        var set = order.segments
        var outcome = CompactionOutcome()
        // Repeat until nothing changes. Some segments are kept only because they invalidate entries of an older
        // segment, and they become removable once that older segment is removed.
        while case let dead = set.disposable(through: order.through, live: live), !dead.isEmpty {
            set.remove(numbers: dead)
            outcome.needless += dead
        }
        guard order.isMajor else { return outcome }
        let compactor = SegmentCompactor(try await directory(of: uid), limits: limits)
        var measured: [UInt64: LiveShare] = [:]
        for member in set.rewritable(through: order.through) {
            do throws(StorageError) {
                if member.segment.number == order.suspect { try await compactor.verify(member, live: live) }
                measured[member.segment.number] = try await compactor.measure(member, live: live)
            } catch {
                guard outcome.goesOn(after: error) else { return outcome }
            }
        }
        var limits = limits
        if order.isThorough { limits.maxBytes = min(limits.maxBytes, order.maxBytes) }
        var groups = set.compactionGroups(live: measured, limits: limits, isThorough: order.isThorough)[...]
        while let group = groups.popFirst() {
            outcome.isUnfinished = outcome.written.reduce(0) { $0 + $1.entryBytes } >= order.maxBytes
            if outcome.isUnfinished { break }
            let number = set.nextNumber
            do throws(StorageError) {
                let segment = try await compactor.rewrite(group, live: live, into: number, salt: order.salt)
                guard let segment else { continue }
                outcome.needless += set.add(segment)
                outcome.written.append(segment)
            } catch {
                guard outcome.goesOn(after: error) else { break }
                set.reserve(through: number)
                // Plan the groups again without the corrupted segment, because that segment may never be repaired.
                guard let corrupted = error.corruptedSegment, measured.removeValue(forKey: corrupted) != nil else {
                    continue
                }
                groups = set.compactionGroups(live: measured, limits: limits, isThorough: order.isThorough)[...]
            }
        }
        return outcome
    }

    /// Returns the entries that the newest snapshot needs, plus the entries needed by older snapshots that are still
    /// being read.
    private func neededEntries(_ order: CompactionOrder) async throws(StorageError) -> LiveIndexes {
        var live = try await liveIndexes(in: order.snapshot)
        for file in order.pinned {
            // Skip an unreadable snapshot. It can't be sent to another node either, so its transfer restarts with the
            // newest snapshot.
            guard let pinned = try? await liveIndexes(in: file) else { continue }
            live = LiveIndexes(live.ascending + pinned.ascending)
        }
        return live
    }
}

extension CompactionOutcome {
    /// Records an error, and returns whether the compaction should continue. It continues after corruption, because
    /// corruption in one segment does not affect the other segments.
    ///
    /// Any other error stops the compaction. The unneeded segments found so far can still be deleted, which may free
    /// the disk space that the rewrite needs. Such an error replaces an earlier corruption error in `failure`, because
    /// the node must learn about it.
    fileprivate mutating func goesOn(after error: StorageError) -> Bool {
        let isCorruption = error.code == .corrupt || error.isOfCorruption
        failure = isCorruption ? failure ?? error : error
        return isCorruption
    }
}

extension StorageError {
    /// The number of the segment that is corrupted or can't be read; `nil` if the error does not refer to a segment.
    package var corruptedSegment: UInt64? {
        (corruptions.first?.file ?? cause?.path)?.split(separator: "/").last
            .flatMap { SegmentFormat.number(ofFile: String($0)) }
    }
}
