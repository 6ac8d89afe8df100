import FlotillaStorage
import FlotillaWire

/// The record of a deletion has no field for a history. So a second record repeats the deletion, with a server UID that
/// consists of a constant and the history.
extension Tombstone {
    /// "history" as little-endian bytes.
    private static let historyMark: UInt64 = 0x0079_726f_7473_6968

    /// Returns `nil` for a deletion without a history.
    init?(historyOf end: PeerMessage.DeletedCluster) {
        guard let history = end.history else { return nil }
        let uid = ServerUID(high: Self.historyMark, low: history.rawValue)
        self.init(uid: uid, clusterID: end.cluster, index: end.index, term: end.term)
    }

    var history: HistoryID? { uid.high == Self.historyMark ? HistoryID(rawValue: uid.low) : nil }
}
