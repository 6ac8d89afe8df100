/// Puts and deletions. Changes accumulate in the next revision until `finishRevision` completes that revision.
extension Tree {
    private mutating func allocatePosition() -> Position {
        defer { changeCount += 1 }
        return Position(revision: revision + 1, place: changeCount)
    }

    /// Adds a put to the revision in progress.
    ///
    /// - Parameter kept: The existing record, which supplies the value or lifetime if the put omits either.
    mutating func store(_ put: Put, keeping kept: TreeRecord?) {
        var header = TreeRecord.Header(.lasting, at: allocatePosition())
        var owner: [UInt8] = []
        switch put.lifetime {
        case .forever?: break
        case .lease(let lease)?: (header.kind, header.holder) = (.leased, lease.id)
        case .seconds(let seconds)?:
            (header.kind, header.holder, header.seconds) = (
                .expiring, leases.deadline(in: Int64(seconds)), UInt32(seconds)
            )
        case .whileExists(let path)?: (header.kind, owner) = (.owned, path.key.bytes)
        case nil:
            guard let kept else { break }
            (header.kind, header.holder, header.seconds) = (kept.header.kind, kept.header.holder, kept.header.seconds)
            owner = kept.owner.bytes
        }
        records.add(put.key) { old in
            header.follow(old)
            header.version = (old?.header.version ?? 0) + 1
            header.createRevision = old.flatMap { $0.isPut ? $0.header.createRevision : nil } ?? header.revision
            return TreeRecord(header, key: put.key, value: put.value ?? kept?.value, owner: owner)
        }
    }

    /// Deletes a key, which must exist.
    mutating func remove(_ key: Key, as reason: TreeRecord.Kind) {
        var header = TreeRecord.Header(reason, at: allocatePosition())
        records.add(key) { old in
            header.follow(old)
            return TreeRecord(header, key: key)
        }
    }

    mutating func run(_ delete: Delete, _ budget: inout TreeBudget) throws(Refusal) -> Outcome {
        var found: [TreeRecord] = []
        records.visit(delete.range) { record in
            found.append(record)
            if delete.wantsPrevious { budget.bytes -= record.byteCount }
            return found.count != delete.limit && !budget.isExceeded
        }
        try budget.check()
        for record in found { remove(record.key, as: .deleted) }
        return .deleted(count: found.count, previous: delete.wantsPrevious ? found.map { $0.item() } : [])
    }

    func dependents(of group: TreeRecords.Dependent.Key) -> [TreeRecord] {
        var found: [TreeRecord] = []
        records.visit(dependentsOf: group) { record in
            found.append(record)
            return true
        }
        return found
    }

    /// Deletes the keys whose owners were deleted, and completes the revision if any key changed.
    ///
    /// - Returns: The number of changes in the revision.
    @discardableResult
    mutating func finishRevision() -> Int {
        var position = Position(revision: revision + 1)
        // The loop also visits the deletions that it adds, so deletions cascade. Each key is deleted only once, so the
        // loop terminates even if owners form a cycle.
        while records.ownedCount > 0, let gone = records.events[position]?.record {
            position = position.next
            guard !gone.isPut else { continue }
            let owned = dependents(of: .init(kind: .owned, owner: gone.key))
            guard !owned.isEmpty, records[gone.key] == nil else { continue }
            for record in owned { remove(record.key, as: .orphaned) }
        }
        if changeCount > 0 { revision += 1 }
        defer { changeCount = 0 }
        return Int(changeCount)
    }
}
