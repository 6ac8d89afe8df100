import Flotilla
import NIOCore
import Synchronization

/// Caches the encoded form of a store's recent watch events, so that each event is encoded only once for all watches.
final class EventCache: Sendable {
    private struct Key: Hashable {
        let revision: Int64
        let place: UInt32
        let hasPrevious: Bool
    }

    private static let byteLimit = 512 << 10
    private let state = Mutex<(events: [Key: Encoded], bytes: Int)>(([:], 0))

    /// Returns a serialized `WatchResponse` that contains only the event for `change`, so that it can be appended to
    /// another serialized response.
    func encode(_ change: Tree.Change, withPrevious: Bool) -> Encoded {
        // Omit `prev_kv` for a key that this revision created, including a key that one transaction deleted and put
        // again.
        let previous = withPrevious && change.new?.createRevision != change.revision ? change.beforeRevision : nil
        let key = Key(revision: change.revision, place: change.position.place, hasPrevious: previous != nil)
        if let known = state.withLock({ $0.events[key] }) { return known }
        var writer = AnswerWriter()
        writer.write(change, previous: previous)
        let encoded = Encoded(buffer: writer.bytes)
        state.withLock { state in
            if state.bytes > Self.byteLimit { state = ([:], 0) }
            state.events[key] = encoded
            state.bytes += encoded.count + 80
        }
        return encoded
    }
}
