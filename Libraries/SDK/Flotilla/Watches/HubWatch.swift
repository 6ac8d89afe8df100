import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// A tree as it was when a watch began.
package struct WatchOrigin: Sendable {
    let tree: ClusterClient<Tree>
    package let revision: Int64
    package let compactedRevision: Int64

    /// - Parameter tree: it must be pinned.
    package init(of tree: ClusterClient<Tree>, at reply: Tree.Reply) {
        (self.tree, revision, compactedRevision) = (tree, reply.revision, reply.compactedRevision)
    }

    init(of tree: ClusterClient<Tree>, _ timeout: Duration?) async throws {
        let reply = try await tree.read(.revision, as: "watch", .consistent, timeout)
        self.init(of: try await tree.pinned(), at: reply)
    }
}

/// One watch in the hub of a client. It never waits for changes, so one task can serve many. It leaves the hub when it is
/// released.
package final class HubWatch: Sendable {
    private let tree: ClusterClient<Tree>
    private let shift: WatchDesk.Shift
    private let number: Int

    /// - Parameters:
    ///   - wantsProgress: whether it also gets empty pages, when only other keys have changed.
    ///   - wake: called on any thread when `poll` may have something new.
    package init(
        _ origin: WatchOrigin, _ ranges: [Tree.KeyRange], from start: Tree.Position, wantsProgress: Bool = false,
        wake: @escaping @Sendable () -> Void
    ) {
        tree = origin.tree
        let desk = tree.client.companion("watches of \(tree.name)") { WatchDesk() }
        (shift, number) = desk.join(origin, wake) { $0.add(ranges, from: start, wantsProgress: wantsProgress) }
    }

    deinit { leave() }

    func leave() { shift.remove(number) }

    /// The next changes; `nil` until `wake` is called. The page may be empty.
    ///
    /// - Throws: `FlotillaError` with `compacted` if they are gone.
    package nonisolated(nonsending) func poll() async throws -> Tree.ChangePage? {
        switch try shift.withHub({ $0.next(for: number) }) {
        case .page(let page): return page
        case .wait: return nil
        case .fetch(let request):
            let reply = try await persistently { try await tree.read(.changes(request), as: "watch", .consistent, nil) }
            guard case .changes(let page) = reply.outcome else { throw Tree.Outcome.unexpected }
            try shift.withHub { $0.move(number, to: page.next) }
            return page
        }
    }

    /// See `WatchHub.progress(of:)`.
    package func progress() throws -> Int64? { try shift.withHub { $0.progress(of: number) } }

    package func setWantsProgress(_ isWanted: Bool) throws {
        try shift.withHub { $0.setWantsProgress(isWanted, for: number) }
    }
}
