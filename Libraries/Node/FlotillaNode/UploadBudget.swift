/// Limits the memory for long frames that clients have sent only in part. A connection reserves memory for the whole
/// frame before it continues to read, so an admitted frame can always be completed. Other connections wait in order of
/// arrival.
///
/// The longest frames, which can take minutes on a slow link, get only three quarters of the budget. Shorter frames may
/// overtake them to use the last quarter.
struct UploadBudget<Holder: AnyObject> {
    /// Frames up to this length need no reservation.
    static var freeBytes: Int { 64 << 10 }

    private let limit: Int
    /// The reserved bytes for frames above a sixteenth of the limit, and for all other frames.
    private var used = (long: 0, short: 0)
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
        count(reserved.removeValue(forKey: ObjectIdentifier(holder)) ?? 0, sign: -1)
        waiting.removeAll { $0.holder === holder }
        if bytes > 0 { waiting.append((holder, bytes)) }
        var admitted: [Holder] = []
        while let place = nextToAdmit() {
            let next = waiting.remove(at: place)
            count(next.bytes, sign: 1)
            reserved[ObjectIdentifier(next.holder)] = next.bytes
            admitted.append(next.holder)
        }
        return admitted
    }

    /// Returns the position in `waiting` of the request that can be granted next, if any.
    private func nextToAdmit() -> Int? {
        guard let first = waiting.first else { return nil }
        let free = limit - used.long - used.short
        guard isLong(first.bytes) else { return first.bytes <= free ? 0 : nil }
        // Admit a single long frame of any length, because overtaking frames may never release their quarter.
        if used.long == 0, used.short <= limit / 4 { return 0 }
        if first.bytes <= min(free, limit / 4 * 3 - used.long) { return 0 }
        guard let place = waiting.firstIndex(where: { !isLong($0.bytes) }) else { return nil }
        return waiting[place].bytes <= min(free, limit / 4 - used.short) ? place : nil
    }

    private func isLong(_ bytes: Int) -> Bool { bytes > limit / 16 }

    private mutating func count(_ bytes: Int, sign: Int) {
        if isLong(bytes) { used.long += sign * bytes } else { used.short += sign * bytes }
    }
}
