/// The measurements that show that the disk of the write-ahead log is too slow to host leaders.
package struct DiskReport: Sendable, Equatable {
    /// How long records have been pending without any record becoming durable.
    package var waited: Duration
    /// The limit for `waited`, and for the duration of a single write.
    package var limit: Duration
    /// The number of recent writes.
    package var writes: Int
    /// The number of recent writes that took longer than `limit`.
    package var slowWrites: Int
    /// The number of members on this node that are leaders.
    package var leaders: Int
}

extension DiskReport: CustomStringConvertible {
    /// A one-line description that contains all measurements.
    package var description: String {
        "the disk of the write-ahead log is too slow for leaders: nothing has become durable for \(waited.inSeconds), "
            + "\(slowWrites) of the last \(writes) writes took longer than \(limit.inSeconds); "
            + "\(leaders) leaders of this node hand over where others can do without it"
    }
}

extension Duration {
    /// The duration as human-readable text, in seconds with one decimal place.
    package var inSeconds: String {
        let tenths = components.seconds * 10 + components.attoseconds / 100_000_000_000_000_000
        return "\(tenths / 10).\(tenths % 10) s"
    }
}
