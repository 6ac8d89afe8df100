/// Detects that a cluster's state has lost a quarter of its size since the last archived snapshot.
///
/// A restore passes through every state since that snapshot. Without a new snapshot, the restore would need memory and
/// disk space that other clusters may have taken in the meantime.
struct ShrinkDetector {
    /// The largest size since the last snapshot; `nil` before the first measurement.
    private var peak: Int64?
    /// The last measured size, if that size calls for a snapshot.
    private var shrunkSize: Int64?

    /// - Parameter bytes: the state machine's estimate of its current size.
    mutating func hasShrunk(to bytes: Int64, snapshotBytes: Int64) -> Bool {
        let largest = max(peak ?? snapshotBytes, bytes)
        peak = largest
        shrunkSize = bytes < largest / 4 * 3 ? bytes : nil
        return shrunkSize != nil
    }

    /// After a shrink, the estimate is the baseline. Otherwise, a state machine that underestimates its size would get
    /// a snapshot at every check.
    mutating func noteSnapshot() { (peak, shrunkSize) = (shrunkSize, nil) }
}
