import FlotillaConsensus
import FlotillaWire

/// An entry that no member has, and when a server may next take a snapshot to get rid of it. Its value may stay live for
/// long, and each snapshot writes the whole state. So the pause doubles each time, from 10 to 640 seconds.
struct UnavailableEntry {
    let index: LogIndex
    private var snapshots = 0
    private var next: Instant?

    init(_ index: LogIndex) { self.index = index }

    /// Counts a snapshot if one may be taken now.
    ///
    /// - Returns: whether it may.
    mutating func takeTurn(at now: Instant) -> Bool {
        if let next, now < next { return false }
        next = now + .seconds(10 << min(snapshots, 6))
        snapshots += 1
        return true
    }
}
