import FlotillaClient
import FlotillaMachines
import Synchronization

extension TreeProjection {
    /// A change of one value in a projection.
    public struct Change: Sendable {
        /// The path that changed.
        public let path: TreePath
        /// The previous value, or `nil` if the value was absent or could not be decoded.
        public let old: Value?
        /// The new value, or `nil` if the value was deleted or cannot be decoded.
        public let new: Value?
    }

    /// The changes of a projection, in batches that each end at a complete revision.
    public struct Changes: AsyncSequence, Sendable {
        let projection: TreeProjection

        /// An iterator over the batches of changes.
        public struct Iterator: AsyncIteratorProtocol {
            fileprivate let inbox: Inbox

            /// Waits for the next batch, and returns `nil` when the sequence has finished.
            public mutating func next() async -> [Change]? {
                // `try?` hides no error here, because `inbox.next()` does not throw.
                try? await untilGracefulShutdown { [inbox] in await inbox.next() } ?? nil
            }
        }

        /// Creates an iterator that starts with the projection's current values.
        public func makeAsyncIterator() -> Iterator { Iterator(inbox: projection.makeInbox()) }
    }

    /// Holds the changes that one iterator has not read yet. Changes to the same path are merged, so the inbox never
    /// exceeds two copies of the projection's values, the old and the new.
    final class Inbox: Sendable {
        private let state = Mutex((changes: [TreePath: Change](), isOver: false))
        private let signal = Signal()

        func add(_ changes: [Change], isLast: Bool = false) {
            state.withLock { state in
                for change in changes {
                    let old = (state.changes[change.path] ?? change).old
                    state.changes[change.path] =
                        old == nil && change.new == nil ? nil : Change(path: change.path, old: old, new: change.new)
                }
                if isLast { state.isOver = true }
            }
            signal.raise()
        }

        fileprivate func next() async -> [Change]? {
            while !Task.isCancelled {
                let (changes, isOver) = state.withLock { (exchange(&$0.changes, with: [:]), $0.isOver) }
                if !changes.isEmpty { return changes.values.sorted { $0.path.key < $1.path.key } }
                guard !isOver, await signal.wait() else { break }
            }
            return nil
        }
    }
}
