import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// A sequence that delivers each change of the watched keys exactly once and in order.
///
/// The sequence waits during an outage, and finishes at a graceful shutdown.
public struct TreeWatch: AsyncSequence, Sendable {
    /// The revision after which the changes begin.
    public let revision: Int64
    fileprivate let origin: WatchOrigin
    fileprivate let selection: TreeSelection
    fileprivate let startsWithItems: Bool

    /// An iterator over the changes of a watch.
    public struct Iterator: AsyncIteratorProtocol {
        fileprivate let cursor: WatchCursor
        /// The existing items that remain to be delivered before the changes, or `nil` if there are none.
        fileprivate var items: TreePages?
        fileprivate var changes: ArraySlice<Tree.Change> = []

        /// Waits for the next change. At a graceful shutdown, returns `nil` after the current batch of changes.
        ///
        /// - Throws: `FlotillaError`, with `compacted` if unread changes are no longer in the history.
        ///   `CancellationError` if the task is cancelled.
        public mutating func next() async throws -> Tree.Change? {
            try Task.checkCancellation()
            // A shutdown must not discard received changes, because the caller would see only part of a revision.
            while changes.isEmpty {
                let next = try await untilGracefulShutdown { [cursor, items] () -> ([Tree.Change], TreePages?) in
                    guard var items else { return (try await cursor.next().changes, nil) }
                    guard let page = try await persistently({ try await items.next(nil) }) else { return ([], nil) }
                    return (page.items.map(Tree.Change.init(existing:)), items)
                }
                guard let next else { return nil }
                (changes, items) = (next.0[...], next.1)
            }
            return changes.popFirst()
        }
    }

    /// Creates an iterator that starts at the beginning of the watch.
    public func makeAsyncIterator() -> Iterator {
        Iterator(
            cursor: WatchCursor(origin, selection, from: Tree.Position(revision: revision + 1), wantsProgress: false),
            items: startsWithItems && revision > 0 ? TreePages(of: origin.tree, selection, at: revision) : nil)
    }
}

extension ClusterClient where Machine == Tree {
    /// Watches the paths that match a pattern.
    ///
    /// - Parameters:
    ///   - pattern: The paths to watch.
    ///   - revision: The revision after which the watch starts. The default is the current revision.
    ///   - startingWithItems: Whether the watch first delivers the items of that revision, in key order, as changes
    ///     without an `old` value.
    ///   - timeout: The time limit for starting the watch.
    /// - Throws: `FlotillaError`, with `compacted` if the revision is too old, or `invalidArgument` if the revision
    ///   does not exist.
    public func watch(
        _ pattern: TreePattern, after revision: Int64? = nil, startingWithItems: Bool = false, timeout: Duration? = nil
    ) async throws -> TreeWatch {
        try await watch(TreeSelection(pattern), revision, startingWithItems, timeout)
    }

    /// Watches the keys that are at least `start` and less than `end`.
    ///
    /// The keys do not have to be paths. If `end` is `nil`, the range has no upper bound.
    public func watch(
        from start: some ByteConvertible, to end: (any ByteConvertible)?, after revision: Int64? = nil,
        startingWithItems: Bool = false, timeout: Duration? = nil
    ) async throws -> TreeWatch {
        try await watch(TreeSelection(from: start, to: end), revision, startingWithItems, timeout)
    }

    private func watch(
        _ selection: TreeSelection, _ revision: Int64?, _ startsWithItems: Bool, _ timeout: Duration?
    ) async throws -> TreeWatch {
        let origin = try await WatchOrigin(of: self, timeout)
        let revision = revision ?? origin.revision
        // Reject a future revision, which the caller may have obtained before a restore from backup. Waiting for that
        // revision would silently skip changes.
        guard (0...origin.revision).contains(revision) else {
            throw FlotillaError(.invalidArgument, "there is no revision \(revision), the tree is at \(origin.revision)")
        }
        guard revision >= origin.compactedRevision else {
            throw FlotillaError(Tree.Refusal(compacted: revision, oldest: origin.compactedRevision))
        }
        return TreeWatch(revision: revision, origin: origin, selection: selection, startsWithItems: startsWithItems)
    }
}
