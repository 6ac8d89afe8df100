import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// One task's position in the stream of changes to selected tree keys. Releasing the cursor removes it from its
/// `ChangeFeed`.
package final class WatchCursor: Sendable {
    private let origin: WatchOrigin
    /// The selection by which changes are filtered, or `nil` if all keys in the subscribed ranges are watched.
    private let selection: TreeSelection?
    private let signal = Signal()
    private let watch: FeedSubscription

    /// Creates a cursor for the changes to `selection`, beginning at `start`.
    ///
    /// - Parameter wantsProgress: Whether the cursor also returns empty pages when only other keys have changed.
    init(_ origin: WatchOrigin, _ selection: TreeSelection, from start: Tree.Position, wantsProgress: Bool) {
        self.origin = origin
        self.selection = selection.filter == nil ? nil : selection
        watch = FeedSubscription(
            origin, selection.ranges, from: start, wantsProgress: wantsProgress, wake: signal.raise)
    }

    /// Creates a cursor for the changes to all keys in `ranges`, beginning after the revision of `origin`.
    package init(after origin: WatchOrigin, in ranges: [Tree.KeyRange]) {
        self.origin = origin
        selection = nil
        watch = FeedSubscription(origin, ranges, from: Tree.Position(revision: origin.revision + 1), wake: signal.raise)
    }

    var feed: ChangeFeed { watch.feed }

    func leave() { watch.leave() }

    func setHurries(_ hurries: Bool) { watch.setHurries(hurries) }

    /// Waits for the next changes. The page may be empty.
    package func next() async throws -> Tree.ChangePage {
        do {
            var page = try await nextOfRanges()
            if let selection { page.changes.removeAll { !selection.contains($0.key) } }
            if let change = page.changes.first(where: \.lacksOld) {
                throw FlotillaError(Tree.Refusal(compacted: change.revision - 1, oldest: change.revision))
            }
            return page
        } catch let error as FlotillaError where error.code == .compacted {
            origin.tree.client.telemetry.countCompactedWatch(of: origin.tree.name)
            throw error
        }
    }

    private func nextOfRanges() async throws -> Tree.ChangePage {
        while true {
            try Task.checkCancellation()
            switch try watch.next() {
            case .page(let page): return page
            case .wait: guard await signal.wait() else { throw CancellationError() }
            case .fetch(let request):
                let reply = try await persistently {
                    try await origin.tree.read(.changes(request), as: "watch", .consistent, nil)
                }
                return try watch.move(past: reply)
            }
        }
    }
}
