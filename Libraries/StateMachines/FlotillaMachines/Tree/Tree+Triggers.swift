import FlotillaWire

/// Triggers, which the tree stores as named positions in its history. Updating a trigger does not create a revision.
extension Tree {
    struct Trigger: SharedTreeElement {
        /// The trigger's name. Stored as bytes because the order of strings may differ between Unicode versions.
        let key: Key
        /// The text of the trigger's pattern. `position` is valid only for paths that match this pattern.
        let pattern: Key
        /// The lease of the process that most recently claimed the trigger.
        var lease: Lease
        /// The position of the first change that the trigger has not handled.
        var position: Position
    }

    mutating func claimTrigger(_ name: String, on pattern: TreePattern, for lease: Lease) throws(Refusal) -> Position {
        try leases.check(lease)
        let known = triggers[Key(name)]
        if let known, known.pattern != pattern.text {
            throw Refusal(.invalid, "trigger \(name) exists for \(TreePath(key: known.pattern)); delete it first")
        }
        if let known, known.lease != lease, leases.entries[known.lease.id] != nil {
            throw Refusal(.triggerTaken, "another process runs trigger \(name)")
        }
        if known == nil {
            try checkCapacity()
            try Limits.check(triggers.count + 1, "triggers", atMost: Limits.triggers, "triggers")
        }
        let position = known?.position ?? Position(revision: revision + 1)
        triggers.put(Trigger(key: Key(name), pattern: pattern.text, lease: lease, position: position))
        return position
    }

    mutating func moveTrigger(_ name: String, of lease: Lease, to position: Position) throws(Refusal) {
        try leases.check(lease)
        guard var trigger = triggers[Key(name)], trigger.lease == lease else {
            throw Refusal(.keyNotFound, "trigger \(name) was deleted")
        }
        trigger.position = max(trigger.position, position)
        triggers.put(trigger)
    }

    /// Sets the position of every trigger that has no unhandled changes to revision `raised + 1`, so that these
    /// triggers stay valid. Called before the tree advances to revision `raised` and discards its history.
    mutating func carryTriggers(over raised: Int64) {
        let all = triggers
        all.visit(from: nil) { trigger in
            var moved = trigger
            moved.position = Position(revision: raised + 1)
            if trigger.position.revision > revision { triggers.put(moved) }
            return true
        }
    }

    /// The revision before the oldest change that any trigger still has to handle. Ignores triggers whose position has
    /// been compacted.
    var oldestRevisionForTriggers: Int64 {
        var oldest = revision
        triggers.visit(from: nil) { trigger in
            if trigger.position.revision >= history.kept { oldest = min(oldest, trigger.position.revision - 1) }
            return true
        }
        return oldest
    }

    /// Metrics for the lag of the slowest trigger in revisions, and the number of triggers whose position has been
    /// compacted.
    var triggerLag: [NamedValue] {
        var (lag, lost): (Int64, UInt64) = (0, 0)
        triggers.visit(from: nil) { trigger in
            lag = max(lag, revision + 1 - trigger.position.revision)
            if trigger.position.revision < history.kept { lost += 1 }
            return true
        }
        return [NamedValue("tree_trigger_lag_revisions", UInt64(lag)), NamedValue("tree_compacted_triggers", lost)]
    }

    /// Deletes a trigger and returns whether the trigger existed.
    mutating func deleteTrigger(_ name: String) -> Bool {
        defer { triggers.remove(Key(name)) }
        return triggers[Key(name)] != nil
    }
}
