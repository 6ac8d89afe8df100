import FlotillaClient
import FlotillaMachines
import Synchronization

extension TreeProjection {
    /// How the value of a path has changed. `nil` stands for no value, and for one that can't be decoded.
    public struct Change: Sendable {
        public let path: TreePath
        public let old: Value?
        public let new: Value?
    }

    /// The changes of a projection, in batches that each lead to a whole revision.
    public struct Changes: AsyncSequence, Sendable {
        let projection: TreeProjection

        /// Waits for one batch after the other.
        public struct Iterator: AsyncIteratorProtocol {
            fileprivate let inbox: Inbox

            public mutating func next() async -> [Change]? {
                // Waiting throws nothing.
                try? await untilGracefulShutdown { [inbox] in await inbox.next() } ?? nil
            }
        }

        public func makeAsyncIterator() -> Iterator { Iterator(inbox: projection.makeInbox()) }
    }

    /// The changes that one loop has not taken yet. Those of one path are merged, so two tables bound them.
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
