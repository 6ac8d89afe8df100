import Flotilla
import NIOCore
import Synchronization

/// The latest events of a store, so that each is encoded once for all its watches.
final class EventCache: Sendable {
    private struct Key: Hashable {
        let revision: Int64
        let place: UInt32
        let hasPrevious: Bool
    }

    private static let byteLimit = 512 << 10
    private let state = Mutex<(events: [Key: Encoded], bytes: Int)>(([:], 0))

    /// A `WatchResponse` that has nothing but this event.
    func encode(_ change: Tree.Change, withPrevious: Bool) -> Encoded {
        // A key that one transaction deletes and puts again counts as new.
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
