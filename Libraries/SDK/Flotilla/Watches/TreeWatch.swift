import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// Each change of some keys, once and in order. Each loop over it starts at its beginning.
///
/// It waits while the cluster is out of reach, and ends at a graceful shutdown. It throws `FlotillaError` with `compacted` if
/// its reader falls behind the tree's history, and `CancellationError` if its task is cancelled.
public struct TreeWatch: AsyncSequence, Sendable {
    /// The revision after which the changes begin.
    public let revision: Int64
    fileprivate let origin: WatchOrigin
    fileprivate let selection: TreeSelection
    fileprivate let startsWithItems: Bool

    /// Waits for one change after the other.
    public struct Iterator: AsyncIteratorProtocol {
        fileprivate let cursor: WatchCursor
        /// `nil` once the items are read.
        fileprivate var items: TreePages?
        fileprivate var changes: ArraySlice<Tree.Change> = []

        public mutating func next() async throws -> Tree.Change? {
            try Task.checkCancellation()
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

    public func makeAsyncIterator() -> Iterator {
        Iterator(
            cursor: WatchCursor(origin, selection, from: Tree.Position(revision: revision + 1), wantsProgress: false),
            items: startsWithItems && revision > 0 ? TreePages(of: origin.tree, selection, at: revision) : nil)
    }
}

extension ClusterClient where Machine == Tree {
    /// Watches the paths that match.
    ///
    /// - Parameters:
    ///   - revision: the changes begin after it. By default it is the newest.
    ///   - startingWithItems: whether the items of that revision come first, as changes without `old`, by ascending keys.
    ///   - timeout: bounds this call, and not the watch.
    public func watch(
        _ pattern: TreePattern, after revision: Int64? = nil, startingWithItems: Bool = false, timeout: Duration? = nil
    ) async throws -> TreeWatch {
        try await watch(TreeSelection(pattern), revision, startingWithItems, timeout)
    }

    /// The same for the keys from `start` on that are below `end`. They need not be paths.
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
        // A revision from before a restore may be ahead. Waiting for it would skip changes without a word.
        guard (0...origin.revision).contains(revision) else {
            throw FlotillaError(.invalidArgument, "there is no revision \(revision), the tree is at \(origin.revision)")
        }
        guard revision >= origin.compactedRevision else {
            throw FlotillaError(Tree.Refusal(compacted: revision, oldest: origin.compactedRevision))
        }
        return TreeWatch(revision: revision, origin: origin, selection: selection, startsWithItems: startsWithItems)
    }
}
