/// Limits the memory for long frames that clients have sent only in part. A connection reserves memory for the whole
/// frame before it continues to read, so an admitted frame can always be completed. Other connections wait in order of
/// arrival.
struct UploadBudget<Holder: AnyObject> {
    /// Frames up to this length need no reservation.
    static var freeBytes: Int { 64 << 10 }

    private let limit: Int
    private var used = 0
    private var reserved: [ObjectIdentifier: Int] = [:]
    private var waiting: [(holder: Holder, bytes: Int)] = []

    init(limit: Int) { self.limit = limit }

    var isWanted: Bool { !waiting.isEmpty }

    /// Replaces a connection's current or pending reservation with a request for `bytes`, and grants waiting requests
    /// in order while they fit.
    ///
    /// - Parameter bytes: The size of the new request, or 0 to only release the reservation.
    /// - Returns: The connections whose requests have just been granted.
    mutating func reserve(_ bytes: Int, for holder: Holder) -> [Holder] {
        used -= reserved.removeValue(forKey: ObjectIdentifier(holder)) ?? 0
        waiting.removeAll { $0.holder === holder }
        if bytes > 0 { waiting.append((holder, bytes)) }
        var admitted: [Holder] = []
        while let next = waiting.first, used == 0 || used + next.bytes <= limit {
            used += next.bytes
            reserved[ObjectIdentifier(next.holder)] = next.bytes
            admitted.append(waiting.removeFirst().holder)
        }
        return admitted
    }
}
