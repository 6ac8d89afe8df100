import FlotillaWire

/// The messages with entries that a follower has not answered yet.
///
/// Mostly there is one at most. So the newest is stored by itself, and the array is seldom fetched from memory.
struct MessagesInFlight: Hashable, Sendable {
    /// The last index and the size of a message.
    struct Message: Hashable, Sendable {
        var through: LogIndex
        var bytes: Int
    }

    /// The index in it is zero if there is no message.
    private var newest = Message(through: .zero, bytes: 0)
    /// The others, oldest first.
    private var older: [Message] = []
    private var hasOlder = false
    /// The size of all messages.
    private(set) var bytes = 0

    var isEmpty: Bool { newest.through == .zero }

    /// The last index of the newest message; zero if there is none.
    var last: LogIndex { newest.through }

    /// All messages, oldest first.
    var all: [Message] { isEmpty ? [] : older + [newest] }

    /// Adds a message that ends after all others.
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
