import FlotillaStorage
import FlotillaWire

/// Stores the history ID of a deleted cluster, for which a tombstone has no field. A second tombstone repeats the
/// deletion, and encodes a marker and the history ID in its member UID.
extension Tombstone {
    /// The high word of the UID that marks a history tombstone: the ASCII string "history" in little-endian order.
    private static let historyMark: UInt64 = 0x0079_726f_7473_6968

    /// Creates the tombstone that stores the history ID of `end`, or returns `nil` if the deletion has no history ID.
    init?(historyOf end: PeerMessage.DeletedCluster) {
        guard let history = end.history else { return nil }
        let uid = ServerUID(high: Self.historyMark, low: history.rawValue)
        self.init(uid: uid, clusterID: end.cluster, index: end.index, term: end.term)
    }

    var history: HistoryID? { uid.high == Self.historyMark ? HistoryID(rawValue: uid.low) : nil }
}
