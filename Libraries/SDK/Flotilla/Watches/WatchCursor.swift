import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// A place in the changes of a selection, for one task. It leaves its feed when it is released.
package final class WatchCursor: Sendable {
    private let origin: WatchOrigin
    /// Set if it has only some of the keys of its ranges.
    private let selection: TreeSelection?
    private let signal = Signal()
    private let watch: FeedSubscription

    /// - Parameter wantsProgress: whether it also gets empty pages, when only other keys have changed.
    init(_ origin: WatchOrigin, _ selection: TreeSelection, from start: Tree.Position, wantsProgress: Bool) {
        self.origin = origin
        self.selection = selection.filter == nil ? nil : selection
        watch = FeedSubscription(
            origin, selection.ranges, from: start, wantsProgress: wantsProgress, wake: signal.raise)
    }

    /// Follows whole ranges, from the revision after the origin.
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
