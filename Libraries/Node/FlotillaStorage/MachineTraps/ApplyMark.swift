import FlotillaWire

/// Records which log entries a state machine is applying, in case the entries crash the process. The record is a page
/// of memory that is saved to a file, so that the next startup can find the entries.
///
/// If the process terminated twice while applying the same entries of a member, the entries are *poisoned*: the member
/// must not apply them again until it is explicitly told to retry. One member therefore can't keep crashing a node that
/// also hosts other members. Between the two terminations, the process may have terminated while applying other
/// members' entries, but a termination while nothing was being applied resets the count.
///
/// The `MachineGate` records other calls into a state machine in the same page. A member is also poisoned by two
/// terminations of which at least one occurred in such a call, and by one call that exceeded its time limit.
///
/// This class never waits for the disk. An `ApplyMarkWatch` and a signal handler write the page to its `ApplyMarkFile`.
/// The class is not thread-safe and must be used by only one thread.
package final class ApplyMark {
    /// A range of entries of one member.
    package struct Range: Hashable, Sendable {
        package var uid: ServerUID
        package var indexes: ClosedRange<LogIndex>

        package init(uid: ServerUID, indexes: ClosedRange<LogIndex>) {
            self.uid = uid
            self.indexes = indexes
        }
    }

    private let page: ApplyMarkPage
    package let gate: MachineGate
    /// The entries that were being applied when earlier runs of the node terminated, with the most recent last. A range
    /// is removed once its entries have been applied successfully.
    private var suspects: [Range]
    /// The most recent entries that were being applied when the node terminated and that have not been applied
    /// successfully since; `nil` if there are none.
    package var suspect: Range? { suspects.last }
    /// The entries that were being applied at two terminations of the node, and that must therefore not be applied
    /// again.
    package private(set) var poisoned: [Range]

    /// Creates a mark from a page that may contain the state of the previous run of the node.
    ///
    /// - Throws: `StorageError` if the page has an unknown version or the wrong magic number.
    package init(_ page: ApplyMarkPage) throws(StorageError) {
        try page.check()
        self.page = page
        gate = MachineGate(page)
        (suspects, poisoned) = Self.judge(page.contents)
        page.contents = ApplyMarkPage.Contents(suspects: suspects, poisoned: poisoned)
    }

    /// Creates an empty mark that is not saved to a file.
    package convenience init() {
        // This can't throw, because a new page is all zeros, which is always valid.
        try! self.init(ApplyMarkPage())
    }

    /// Records that the member is about to apply the entries from `first` through `last`.
    package func begin(_ uid: ServerUID, from first: LogIndex, through last: LogIndex) {
        page.beginCall(Range(uid: uid, indexes: first...max(first, last)), isBlamed: true)
    }

    /// Records that the member has applied its entries through `last`. The entries are then no longer suspected of
    /// crashing the node.
    package func end(_ uid: ServerUID, through last: LogIndex) {
        page.endCall()
        guard suspects.contains(where: { $0.uid == uid && $0.isOfEntries && last >= $0.indexes.upperBound }) else {
            return
        }
        // `suspects` has at most one range per member, so this removes only the range that was just applied.
        suspects.removeAll { $0.uid == uid }
        page.suspects = suspects
    }

    /// Returns the member's entries that have crashed the node twice and must not be applied; `nil` if there are none.
    package func poison(of uid: ServerUID) -> ClosedRange<LogIndex>? { poisoned.first { $0.uid == uid }?.indexes }

    /// Returns the last entry of a batch from `first` through `last` that the member may apply. Entries that have crashed
    /// the node are applied one at a time, so that a second crash names the entry that causes it.
    package func endOfBatch(from first: LogIndex, through last: LogIndex, of uid: ServerUID) -> LogIndex {
        guard let suspected = suspects.first(where: { $0.uid == uid && $0.isOfEntries })?.indexes,
            first <= suspected.upperBound
        else { return last }
        return min(last, max(first, suspected.lowerBound.previous))
    }

    /// Returns whether the node last terminated in a call of the given kind by this member.
    package func isSuspected(_ call: MachineCall, of uid: ServerUID) -> Bool {
        suspects.contains { $0.uid == uid && $0.call == call }
    }

    /// Allows a member to apply the entries again that were blocked (poisoned) because they crashed the node twice.
    /// Called when a client asks the member to retry applying them, or when the member is deleted.
    package func clear(_ uid: ServerUID) {
        guard poisoned.contains(where: { $0.uid == uid }) else { return }
        poisoned.removeAll { $0.uid == uid }
        page.poisoned = poisoned
    }

    /// Computes the suspect and poisoned entries from the page that the previous run left. Entries become suspect when
    /// the process first terminates while applying them, and poisoned the second time.
    private static func judge(_ left: ApplyMarkPage.Contents) -> (suspects: [Range], poisoned: [Range]) {
        guard let mark = left.applying else { return ([], left.poisoned) }
        var suspects = left.suspects.filter { $0.uid != mark.uid }
        var poisoned = left.poisoned
        if let poison = poison(in: mark, after: left.suspects.last { $0.uid == mark.uid }) {
            poisoned.removeAll { $0.uid == mark.uid }
            // If the list of blocked (poisoned) entry ranges is full, drop the oldest range. The dropped entries are
            // blocked again if they still crash the node.
            if poisoned.count == ApplyMarkPage.poisonedMax { poisoned.removeFirst() }
            poisoned.append(poison)
        } else {
            suspects.append(mark)
        }
        // Drop the oldest ranges of entries suspected of a crash if they don't fit into the saved page. The `+ 1` is
        // for the most recent range, which has its own field in the page.
        return (Array(suspects.suffix(ApplyMarkPage.poisonedMax - poisoned.count + 1)), poisoned)
    }

    /// Returns what a termination in `mark` proves to be poisoned, given the member's earlier termination.
    private static func poison(in mark: Range, after before: Range?) -> Range? {
        if mark.isOverdue { return mark }
        guard let before else { return nil }
        guard mark.isOfEntries, before.isOfEntries else { return mark }
        guard mark.indexes.overlaps(before.indexes) else { return nil }
        return Range(uid: mark.uid, indexes: mark.indexes.clamped(to: before.indexes))
    }
}
