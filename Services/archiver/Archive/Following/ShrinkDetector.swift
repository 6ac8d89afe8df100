/// Detects that a cluster's state has lost a quarter of its size since the last archived snapshot.
///
/// A restore passes through every state since that snapshot. Without a new snapshot, the restore would need memory and
/// disk space that other clusters may have taken in the meantime.
struct ShrinkDetector {
    /// The largest size since the last snapshot; `nil` before the first measurement.
    private var peak: Int64?
    /// The last measured size if it was below three quarters of `peak`, and otherwise `nil`.
    private var shrunkSize: Int64?

    /// Records the current size of the state, and returns whether it is below three quarters of the largest size since
    /// the last snapshot.
    ///
    /// - Parameter bytes: the state machine's estimate of its current size.
    mutating func hasShrunk(to bytes: Int64, snapshotBytes: Int64) -> Bool {
        let largest = max(peak ?? snapshotBytes, bytes)
        peak = largest
        shrunkSize = bytes < largest / 4 * 3 ? bytes : nil
        return shrunkSize != nil
    }

    /// Resets the baseline after a snapshot has been archived. If the state had shrunk, the new baseline is the state
    /// machine's own estimate instead of the snapshot's size. Otherwise, a state machine that underestimates its size
    /// would get a snapshot at every check.
    mutating func noteSnapshot() { (peak, shrunkSize) = (shrunkSize, nil) }
}
