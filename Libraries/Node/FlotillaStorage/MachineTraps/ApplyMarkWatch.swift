import CFlotilla

/// Periodically checks an `ApplyMarkPage` and writes the page to its file when necessary. No signal handler runs if the
/// process is killed, so entries that take a long time to apply must be recorded in the file beforehand.
///
/// Nearly all entries are applied too quickly to be recorded in the file.
package struct ApplyMarkWatch {
    private let file: ApplyMarkFile
    private let gate: MachineGate?
    /// A private copy of the page, from which the file is written. The shared page may change during a write, which
    /// would leave the file's contents unknown.
    private let copy = ApplyMarkPage()
    /// The contents of the page at the last check.
    private var seen = ApplyMarkPage.Contents()
    private var seenCall: UInt64?
    /// The contents of the file; `nil` if unknown.
    private var written: ApplyMarkPage.Contents?
    /// The number of times that the crash signal handler had written the `ApplyMarkFile`, as of the last call to
    /// `look`.
    private var traps: UInt32 = 0

    /// - Parameter gate: The gate through which worker threads apply entries.
    package init(_ file: ApplyMarkFile, gate: MachineGate? = nil) { (self.file, self.gate) = (file, gate) }

    /// Checks the page, and writes the file if its contents must change. Entries that are being applied are recorded
    /// only if two consecutive checks find the same entries. May block on the disk.
    ///
    /// - Returns: whether the page has changed since the last check.
    package mutating func look() throws(FileSystemError) -> Bool {
        // Make crash signal handlers wait until this method returns, so that this method can't overwrite what a handler
        // writes to the `ApplyMarkFile`.
        let traps = flotilla_hold_traps()
        defer { flotilla_release_traps() }
        var now = file.page.contents
        var call = file.page.currentCall?.number
        // After a trap, only the crashing thread's call may be recorded.
        if now.applying == nil, traps == 0, let oldest = gate?.oldestBackgroundEntries { (call, now.applying) = oldest }
        let hasChanged = now != seen
        var due = now
        if traps != self.traps {
            // A crash signal handler has written the `ApplyMarkFile`, so the entries that are being applied may be
            // crashing the process. Record these entries now, instead of waiting for a second check to find them. If
            // the process survives, the next check corrects the file.
            written = nil
        } else if now.applying != seen.applying || call != seenCall && !file.page.hasBlame {
            due.applying = nil
        }
        self.traps = traps
        (seen, seenCall) = (now, call)
        guard due != written else { return hasChanged }
        written = nil
        copy.contents = due
        try file.write(copy)
        written = due
        return hasChanged
    }
}
