import FlotillaWire

/// The `AppendEntries` messages with entries that a follower has not acknowledged yet.
///
/// Usually at most one message is in flight. The newest message is therefore stored inline, so that the array of older
/// messages is rarely loaded from memory.
struct MessagesInFlight: Hashable, Sendable {
    /// The last index and the size of a message.
    struct Message: Hashable, Sendable {
        var through: LogIndex
        var bytes: Int
    }

    /// The most recently sent message. Its `through` index is zero if no message is in flight.
    private var newest = Message(through: .zero, bytes: 0)
    /// The messages sent before `newest`, oldest first.
    private var older: [Message] = []
    private var hasOlder = false
    /// The total size of all messages in flight, in bytes.
    private(set) var bytes = 0

    var isEmpty: Bool { newest.through == .zero }

    /// The last index of the newest message; zero if there is none.
    var last: LogIndex { newest.through }

    /// All messages, oldest first.
    var all: [Message] { isEmpty ? [] : older + [newest] }

    /// Records a sent message. Its last index, `index`, must be higher than that of every other message in flight.
    mutating func append(through index: LogIndex, bytes added: Int) {
        if !isEmpty {
            older.append(newest)
            hasOlder = true
        }
        newest = Message(through: index, bytes: added)
        bytes += added
    }

    /// Removes the messages that end at or before an index.
    mutating func remove(through index: LogIndex) {
        if hasOlder {
            var count = 0
            while count < older.count, older[count].through <= index {
                bytes -= older[count].bytes
                count += 1
            }
            older.removeFirst(count)
            hasOlder = !older.isEmpty
        }
        guard newest.through <= index else { return }
        bytes -= newest.bytes
        newest = Message(through: .zero, bytes: 0)
    }
}
