import FlotillaClient
import FlotillaMachines
import FlotillaWire

extension ClusterClient where Machine == Tree {
    /// Handles each change of the paths that match at least once, in order. Of all processes that run a trigger of one name,
    /// one gets the changes, and the others wait.
    ///
    /// The tree stores the trigger's position whenever `handle` returns. A new trigger begins with the changes after its first
    /// start. The call returns at a graceful shutdown.
    ///
    /// - Parameter lease: how long the others wait for a process that has died, as for `withLease`.
    /// - Throws: what `handle` throws; the next process gets that change again. `FlotillaError` with `compacted` if the
    ///   position is older than the history: `deleteTrigger` lets it begin anew.
    public func trigger(
        named name: String, on pattern: TreePattern, lease: Duration = .seconds(10),
        _ handle: @escaping @Sendable (Tree.Change) async throws -> Void
    ) async throws {
        let selection = try TreeSelection(pattern)
        try await untilGracefulShutdown { () -> Void in
            let tree = try await persistently { try await WatchOrigin(of: self, nil) }.tree
            while true {
                let held = try await persistently { try await HeldLease.grant(lease, by: tree) }
                let run = TriggerRun(tree: tree, name: name, pattern: pattern, lease: held.lease)
                do { try await held.run { _ in try await run.handleChanges(of: selection, handle) } } catch let lost
                    as LeaseLost
                {
                    // The handler may have lost a lease of its own.
                    guard lost.lease == held.lease else { throw lost }
                }
            }
        }
    }

    /// Forgets the position of a trigger, and returns whether there was one. Stop the processes that run it first.
    @discardableResult
    public func deleteTrigger(named name: String, timeout: Duration? = nil) async throws -> Bool {
        try await send(.deleteTrigger(name), as: "deleteTrigger", timeout).outcome.keyCount > 0
    }
}

/// A trigger for the time of one lease.
private struct TriggerRun {
    let tree: ClusterClient<Tree>
    let name: String
    let pattern: TreePattern
    let lease: Tree.Lease

    func handleChanges(of selection: TreeSelection, _ handle: (Tree.Change) async throws -> Void) async throws {
        let start = try await claim()
        let origin = try await persistently { try await WatchOrigin(of: tree, nil) }
        let cursor = WatchCursor(origin, selection, from: start, wantsProgress: true)
        while true {
            let page = try await cursor.next()
            for change in page.changes {
                try Task.checkCancellation()
                try await handle(change)
                if change.position != page.changes.last?.position { try await move(to: change.position.next) }
            }
            // The position also moves past other keys, or that of a quiet trigger would be compacted.
            try await move(to: page.next)
        }
    }

    private func claim() async throws -> Tree.Position {
        while true {
            let reply = try await send(.claimTrigger(name, lease, on: pattern))
            if case .position(let position) = reply.outcome { return position }
            if reply.refusal?.reason != .triggerTaken { _ = try reply.accepted() }
            // The end of the holder's lease makes no change that could be watched, so this process polls.
            try await Task.sleep(for: .seconds(1))
        }
    }

    private func move(to position: Tree.Position) async throws {
        _ = try await send(.moveTrigger(name, lease, to: position)).accepted()
    }

    private func send(_ command: Tree.Command) async throws -> Tree.Reply {
        let reply = try await persistently { try await tree.attempt(command, as: "trigger", nil) }
        if reply.refusal?.reason == .leaseNotFound { throw LeaseLost(lease: lease) }
        return reply
    }
}
