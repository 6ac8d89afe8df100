import NIOCore

/// Operations run in two passes. The first pass evaluates all conditions and validates the selected operations against
/// the state before the command. The second pass runs those operations in order.
extension Tree {
    /// A validated operation that is ready to run, with the branch of each transaction already chosen.
    private enum Step {
        case read(Read)
        case put(Put, kept: TreeRecord?)
        case delete(Delete)
        case branch(succeeded: Bool, [Step])
    }

    private struct Plan {
        var budget = TreeBudget()
        var writes = false
        /// Whether running the operation reads records, in which case it can fail by exceeding the read budget.
        var reads = false
        /// The owners of `whileExists` lifetimes, which must exist after the operation has run.
        var owners: [TreePath] = []
        /// The revisions that reads explicitly request.
        var revisions: [Int64] = []
    }

    /// Runs an operation atomically. If this method throws, the tree is unchanged.
    mutating func perform(_ operation: Operation, mayWrite: Bool = true) throws(Refusal) -> Outcome {
        try operation.check()
        var plan = Plan()
        // The checks run in the same order as in etcd, so a request with two faults receives the same error.
        if case .put(let put) = operation, case .lease(let lease)? = put.lifetime { try leases.check(lease) }
        let step = try prepare(operation, &plan)
        for revision in plan.revisions { try checkReadable(revision) }
        guard mayWrite || !plan.writes else { throw Refusal(.invalid, "a query can't put or delete") }
        // Save the state for rollback only if the second pass can fail. While the copy exists, each write must copy the
        // index nodes on its path.
        let before = plan.reads || !plan.owners.isEmpty ? (records, revision) : nil
        do throws(Refusal) {
            let outcome = try run(step, &plan.budget)
            finishRevision()
            if let owner = plan.owners.first(where: { records[$0.key] == nil }) {
                throw Refusal(.ownerNotFound, "the owner \(owner) has no value")
            }
            return outcome
        } catch {
            if let before { (records, revision) = before }
            changeCount = 0
            throw error
        }
    }

    private func prepare(_ operation: Operation, _ plan: inout Plan) throws(Refusal) -> Step {
        switch operation {
        case .read(let read):
            if read.revision != 0 { plan.revisions.append(read.revision) }
            plan.reads = true
            return .read(read)
        case .put(let put): return try prepare(put, &plan)
        case .delete(let delete):
            plan.writes = true
            if delete.wantsPrevious { plan.reads = true }
            return .delete(delete)
        case .transaction(let transaction):
            let succeeded = transaction.conditions.allSatisfy { holds($0, &plan.budget) }
            try plan.budget.check()
            var steps: [Step] = []
            for next in succeeded ? transaction.success : transaction.failure { steps.append(try prepare(next, &plan)) }
            return .branch(succeeded: succeeded, steps)
        }
    }

    private func prepare(_ put: Put, _ plan: inout Plan) throws(Refusal) -> Step {
        try checkCapacity()
        plan.writes = true
        if put.wantsPrevious { plan.reads = true }
        var kept: TreeRecord?
        if put.value == nil || put.lifetime == nil {
            guard let record = records[put.key] else {
                throw Refusal(.keyNotFound, "\(TreePath(key: put.key)) has no value")
            }
            plan.budget.spend(bytes: put.value == nil ? record.byteCount : record.keyByteCount)
            try plan.budget.check()
            kept = record
        }
        if case .lease(let lease)? = put.lifetime { try leases.check(lease) }
        if case .whileExists(let owner)? = put.lifetime { plan.owners.append(owner) }
        return .put(put, kept: kept)
    }

    private mutating func run(_ step: Step, _ budget: inout TreeBudget) throws(Refusal) -> Outcome {
        switch step {
        case .read(let read):
            let page = try page(of: read, &budget)
            guard page.next == nil, !budget.isExceeded else { throw TreeBudget.refusal }
            return .page(page)
        case .put(let put, let kept):
            let previous = put.wantsPrevious ? records[put.key] : nil
            budget.bytes -= previous?.byteCount ?? 0
            try budget.check()
            store(put, keeping: kept)
            return .stored(previous: previous?.item())
        case .delete(let delete): return try run(delete, &budget)
        case .branch(let succeeded, let steps):
            var outcomes: [Outcome] = []
            for next in steps { outcomes.append(try run(next, &budget)) }
            return .transaction(succeeded: succeeded, outcomes)
        }
    }

    // MARK: Conditions

    private func holds(_ condition: Condition, _ budget: inout TreeBudget) -> Bool {
        switch condition {
        case .unchanged(let range, let since): since >= history.kept && !records.hasChanged(range, after: since)
        case .number(let range, let field, let relation, let number):
            holds(for: range, &budget, bytesEach: 0) { relation.holds($0?.number(field) ?? 0, number) }
        case .value(let range, let relation, let value):
            holds(for: range, &budget, bytesEach: value.readableBytes) { record in
                record.map { relation.holds($0.compareValue(to: value), 0) } ?? false
            }
        }
    }

    /// Returns whether `test` holds for every key in `range`. If the range has no keys, returns `test(nil)`.
    private func holds(
        for range: KeyRange, _ budget: inout TreeBudget, bytesEach: Int, _ test: (TreeRecord?) -> Bool
    ) -> Bool {
        var result: Bool?
        records.visit(range) { record in
            budget.spend(bytes: bytesEach)
            result = !budget.isExceeded && test(record)
            return result == true
        }
        return result ?? test(nil)
    }
}

extension TreeRecord {
    fileprivate func number(_ field: Tree.Condition.Field) -> Int64 {
        switch field {
        case .version: header.version
        case .createRevision: header.createRevision
        case .revision: header.revision
        case .lease: header.kind == .leased ? header.holder : 0
        }
    }
}
