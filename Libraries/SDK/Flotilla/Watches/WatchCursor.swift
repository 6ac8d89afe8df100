import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// A tree as it was when a watch began.
struct WatchOrigin: Sendable {
    let tree: ClusterClient<Tree>
    let revision: Int64
    let compactedRevision: Int64

    init(of tree: ClusterClient<Tree>, _ timeout: Duration?) async throws {
        let reply = try await tree.read(.revision, as: "watch", .consistent, timeout)
        (self.tree, revision, compactedRevision) = (try await tree.pinned(), reply.revision, reply.compactedRevision)
    }
}

/// A place in the changes of a selection, for one task. It leaves its hub when it is released.
final class WatchCursor: Sendable {
    private let origin: WatchOrigin
    private let selection: TreeSelection
    private let signal = Signal()
    private let shift: WatchDesk.Shift
    private let number: Int

    /// - Parameter wantsProgress: whether it also gets empty pages, when only other keys have changed.
    init(_ origin: WatchOrigin, _ selection: TreeSelection, from start: Tree.Position, wantsProgress: Bool) {
        self.origin = origin
        self.selection = selection
        let desk = origin.tree.client.companion("watches of \(origin.tree.name)") { WatchDesk() }
        (shift, number) = desk.join(origin, signal) {
            $0.add(selection.ranges, from: start, wantsProgress: wantsProgress)
        }
    }

    deinit { leave() }

    func leave() { shift.remove(number) }

    /// Waits for the next changes. The page may be empty.
    func next() async throws -> Tree.ChangePage {
        do {
            var page = try await nextOfRanges()
            if selection.filter != nil { page.changes.removeAll { !selection.contains($0.key) } }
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
            switch try shift.next(for: number) {
            case .page(let page): return page
            case .wait: guard await signal.wait() else { throw CancellationError() }
            case .fetch(let request):
                let reply = try await persistently {
                    try await origin.tree.read(.changes(request), as: "watch", .consistent, nil)
                }
                guard case .changes(let page) = reply.outcome else { throw Tree.Outcome.unexpected }
                shift.move(number, to: page.next)
                return page
            }
        }
    }
}
