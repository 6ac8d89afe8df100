import NIOCore

/// Reads of keys and changes. Each read stops when its budget is exhausted, and returns the start of the next page.
extension Tree {
    func page(of read: Read, _ budget: inout TreeBudget) throws(Refusal) -> Page {
        if read.content == .count { return count(read.range, at: read.lastRevision, &budget) }
        let (found, next) = scan(read, &budget)
        guard read.order == nil || next == nil else { throw TreeBudget.refusal }
        // Sort before building items, because a lock or an election reads one key out of thousands.
        let kept = (read.order?.positions(of: found) ?? Array(found.indices)).prefix(read.limit > 0 ? read.limit : .max)
        var page = Page(items: kept.map { found[$0].item(withValue: read.content == .values) }, next: next)
        (page.count, page.isCut) = (kept.count, kept.count < found.count)
        return page
    }

    /// Encodes the reply to a read that has no sort order. Each value is copied only once, from its record into
    /// `buffer`.
    func writePage(of read: Read, into buffer: inout ByteBuffer) throws(Refusal) {
        try checkReadable(max(0, read.revision))
        var budget = TreeBudget.page
        let (found, next) = scan(read, &budget)
        let kept = found.prefix(read.limit > 0 ? read.limit : .max)
        buffer.reserveCapacity(
            minimumWritableBytes: kept.reduce(64) { $0 + $1.itemByteCount(withValue: read.hasValues) })
        reply(.done).encodePageHead(itemCount: kept.count, into: &buffer)
        for record in kept { record.encodeItem(withValue: read.hasValues, into: &buffer) }
        Page(count: kept.count, isCut: kept.count < found.count, next: next).encodeAfterItems(into: &buffer)
    }

    /// Collects the matching records in key order. Collects one record beyond the read's limit, so that the caller can
    /// detect truncation.
    private func scan(_ read: Read, _ budget: inout TreeBudget) -> (found: [TreeRecord], next: Key?) {
        let (hasValues, revision) = (read.hasValues, read.lastRevision)
        let limit = read.limit > 0 && read.order == nil ? read.limit : .max
        var (found, next): ([TreeRecord], Key?) = ([], nil)
        var seek: Key? = read.range.start
        while let start = seek.take(), found.count <= limit {
            records.visit(KeyRange(from: start, to: read.range.end), at: revision) { newest in
                guard !budget.isSpent else {
                    next = newest.key
                    return false
                }
                budget.spend(bytes: newest.keyByteCount)
                if let pattern = read.pattern, !pattern.mayMatch(newest.key, next: &seek, &budget) {
                    return seek == nil
                }
                guard let record = records.past(of: newest, at: revision, &budget),
                    read.revisions.contains(record.header.revision),
                    read.createRevisions.contains(record.header.createRevision)
                else { return true }
                budget.bytes -= (hasValues ? record.byteCount : record.keyByteCount) - newest.keyByteCount
                budget.noteListedKey()
                found.append(record)
                if let offset = read.branchOffset { seek = record.key.endOfSubtree(at: offset) }
                return seek == nil && found.count <= limit
            }
        }
        return (found, next)
    }

    /// Counts the keys in `range` at `revision`. Starts with the current count from the index, and corrects the count
    /// for the keys that changed after `revision`.
    private func count(_ range: KeyRange, at revision: Int64, _ budget: inout TreeBudget) -> Page {
        var page = Page()
        records.visit(range, changedAfter: revision) { newest in
            guard !budget.isSpent else {
                page.next = newest.key
                return false
            }
            if newest.isPut { page.count -= 1 }
            if records.past(of: newest, at: revision, &budget) != nil { page.count += 1 }
            return true
        }
        page.count += records.count(KeyRange(from: range.start, to: page.next ?? range.end))
        return page
    }

    func changes(_ request: ChangeRequest) throws(Refusal) -> ChangePage {
        let start = request.start
        guard start.revision >= history.kept else {
            throw Refusal(compacted: start.revision, oldest: history.compacted)
        }
        var page = ChangePage(changes: [], next: max(start, Position(revision: revision + 1)))
        let ranges = KeyRange.union(of: request.ranges.filter { records.hasChanged($0, after: start.revision - 1) })
        guard !ranges.isEmpty else { return page }
        var budget = TreeBudget.page
        records.events.visit(from: start) { event in
            guard !budget.isSpent, request.limit <= 0 || page.changes.count < request.limit else {
                page.next = event.key
                return false
            }
            budget.records -= 1 + event.record.keyByteCount / 1_024
            let after = ranges.firstPosition { event.record.compareKey(to: $0.start) < 0 }
            guard after > 0, ranges[after - 1].end.map({ event.record.compareKey(to: $0) < 0 }) ?? true else {
                return true
            }
            var change = change(of: event)
            if event.replaced?.header.revision == change.revision, change.revision > history.kept {
                change.earlier = .some(records.past(of: event.record, at: change.revision - 1, &budget)?.item())
            }
            budget.bytes -= change.byteCount
            page.changes.append(change)
            return true
        }
        return page
    }

    private func change(of event: TreeRecords.Event) -> Change {
        let cause: Change.Cause =
            switch event.record.header.kind {
            case .deleted: .deleted
            case .expired: .expired
            case .orphaned: .ownerGone
            default: .put
            }
        let old = event.replaced.flatMap { $0.isPut && event.key.revision > history.kept ? $0.item() : nil }
        let new = cause == .put ? event.record.item() : nil
        return Change(key: new?.key ?? event.record.key, position: event.key, cause: cause, old: old, new: new)
    }
}

extension Tree.Read {
    fileprivate var hasValues: Bool { content == .values || order?.field == .value }
    fileprivate var lastRevision: Int64 { revision > 0 ? revision : .max }
}

extension Tree.Order {
    /// Returns the positions of `records` in this order. The records must be in key order, which equal records keep.
    fileprivate func positions(of records: [TreeRecord]) -> [Int] {
        func sorted(by isLess: (Int, Int) -> Bool) -> [Int] {
            records.indices.sorted { isDescending ? isLess($1, $0) : isLess($0, $1) }
        }
        func sorted(byNumbers numbers: [Int64]) -> [Int] { sorted { numbers[$0] < numbers[$1] } }
        switch field {
        case .key: return sorted(by: <)
        case .version: return sorted(byNumbers: records.map(\.header.version))
        case .createRevision: return sorted(byNumbers: records.map(\.header.createRevision))
        case .revision: return sorted(byNumbers: records.map(\.header.revision))
        case .value:
            let values = records.map(\.value)
            return sorted { records[$0].compareValue(to: values[$1]) < 0 }
        }
    }
}
