import DequeModule
import FlotillaConsensus
import FlotillaWire

/// Measures the time from when the leader appends a command until the command is applied. The commands of one turn
/// share a timestamp.
struct CommitLatencyTimer {
    /// Further notes are not kept: a leader that commits nothing for that long has worse trouble than its latency.
    private static let notesMax = 4_096

    private typealias Note = (last: LogIndex, count: Int, at: Instant)

    /// Mostly there is one note at most. So the newest is stored by itself, and the queue is seldom fetched from memory.
    private var newest: Note?
    private var older: Deque<Note> = []
    private var hasOlder = false
    /// The latency of the command that was applied last, in nanoseconds.
    private(set) var latest: UInt64 = 0

    /// Notes when commands were appended.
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

    /// Records the latency of commands that are applied now.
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

    /// Frees memory that a burst of commands has needed.
    mutating func releaseSpareMemory() { if !hasOlder { older = [] } }

    /// Forgets all notes, since the server does not lead any more.
    mutating func reset() { (newest, older, hasOlder) = (nil, [], false) }
}
