import FlotillaWire

/// Finds the segments that no snapshot needs, and rewrites those of which little is needed.
extension StorageWorker {
    func compact(
        _ order: CompactionOrder, of uid: ServerUID, _ limits: SegmentLimits
    ) async throws(StorageError) -> CompactionOutcome {
        let live = try await neededEntries(order)
        var set = order.segments
        var outcome = CompactionOutcome()
        // Removing segments can make others removable that were kept because of them.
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
                // The damage may never be repaired, so the other segments of its group are rewritten without it.
                guard let damaged = error.damagedSegment, measured.removeValue(forKey: damaged) != nil else { continue }
                groups = set.compactionGroups(live: measured, limits: limits, isThorough: order.isThorough)[...]
            }
        }
        return outcome
    }

    /// The entries that the newest snapshot needs, and those that older ones need while they are being read.
    private func neededEntries(_ order: CompactionOrder) async throws(StorageError) -> LiveIndexes {
        var live = try await liveIndexes(in: order.snapshot)
        for file in order.pinned {
            // A snapshot that can't be read can't be sent either. Its reader begins again with the newest.
            guard let pinned = try? await liveIndexes(in: file) else { continue }
            live = LiveIndexes(live.ascending + pinned.ascending)
        }
        return live
    }
}

extension CompactionOutcome {
    /// Records an error, and says whether the compaction goes on. Damage in one segment does not affect the others.
    ///
    /// After another error the segments found so far can still be deleted, and that may free the space that the
    /// rewriting needs. The node must know of such an error, whatever was damaged before.
    fileprivate mutating func goesOn(after error: StorageError) -> Bool {
        let isDamage = error.code == .corrupt || error.isOfDamage
        failure = isDamage ? failure ?? error : error
        return isDamage
    }
}

extension StorageError {
    /// The number of the segment that is damaged or can't be read; `nil` if the error names none.
    package var damagedSegment: UInt64? {
        (damages.first?.file ?? cause?.path)?.split(separator: "/").last
            .flatMap { SegmentFormat.number(ofFile: String($0)) }
    }
}
