import DequeModule
import FlotillaConsensus
import FlotillaWire

/// Measures the time from when the leader appends a command until the command is applied. Commands that are appended in
/// the same event loop turn share a timestamp.
package struct CommitLatencyTimer {
    /// The maximum number of stored timestamps. Further commands are not measured, because a leader with such a backlog
    /// has worse problems than latency.
    private static let notesMax = 4_096

    private typealias Note = (last: LogIndex, count: Int, at: Instant)

    /// The newest timestamp. It is stored inline because there is usually at most one, so the `older` queue rarely
    /// causes a cache miss.
    private var newest: Note?
    private var older: Deque<Note> = []
    private var hasOlder = false
    /// The latency of the command that was applied last, in nanoseconds.
    package private(set) var latest: UInt64 = 0

    /// When the oldest command that has not been applied was appended, or `nil` if there is no such command.
    var oldest: Instant? { (hasOlder ? older.first : newest)?.at }

    /// Records that `count` commands, ending at index `last`, were appended at `now`.
    mutating func appended(through last: LogIndex, count: Int, at now: Instant) {
        guard let before = newest else { return newest = (last, count, now) }
        if before.at == now {
            newest = (last, before.count + count, now)
        } else if older.count + 1 < Self.notesMax {
            older.append(before)
            hasOlder = true
            newest = (last, count, now)
        }
    }

    /// Adds the latencies of the commands up to `index`, which have just been applied, to `histogram`.
    mutating func applied(through index: LogIndex, at now: Instant, into histogram: inout NamedHistogram) {
        while let note = hasOlder ? older.first : newest, note.last <= index {
            if hasOlder {
                older.removeFirst()
                hasOlder = !older.isEmpty
            } else {
                newest = nil
            }
            latest = now.nanoseconds - note.at.nanoseconds
            histogram.record(latest, count: UInt64(note.count))
        }
    }

    /// Frees the queue's storage, which may have grown during a burst of commands, if the queue is empty.
    mutating func releaseSpareMemory() { if !hasOlder { older = [] } }

    /// Discards all timestamps. Called when the member loses leadership.
    mutating func reset() { (newest, older, hasOlder) = (nil, [], false) }
}
