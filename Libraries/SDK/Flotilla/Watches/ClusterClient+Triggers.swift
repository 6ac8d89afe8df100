import FlotillaClient
import FlotillaMachines
import FlotillaWire

extension ClusterClient where Machine == Tree {
    /// Calls a closure for each matching change, in order and at least once.
    ///
    /// Among the processes that run a trigger with the same name, only one receives changes. A new trigger receives the
    /// changes made after its first start. At a graceful shutdown, the call cancels the closure and returns.
    ///
    /// - Parameters:
    ///   - name: The name under which the tree stores the trigger's position.
    ///   - pattern: The paths to watch.
    ///   - lease: How long other processes wait before they take over from a failed process.
    ///   - handle: Processes one change. The position advances after the closure returns.
    /// - Throws: The closure's error, in which case the change is delivered again. `FlotillaError` with `compacted` if
    ///   the position is no longer in the history; call `deleteTrigger` to reset the trigger.
    public func trigger(
        named name: String, on pattern: TreePattern, lease: Duration = .seconds(10),
        _ handle: @escaping @Sendable (Tree.Change) async throws -> Void
    ) async throws {
        let selection = try TreeSelection(pattern)
        try await untilGracefulShutdown { () -> Void in
            let tree = try await persistently { try await WatchOrigin(of: self, nil) }.tree
            let held = try await persistently { try await HeldLease.grant(lease, by: tree) }
            try await held.runRestarting { lease in
                let run = TriggerRun(tree: tree, name: name, pattern: pattern, lease: lease)
                try await run.handleChanges(of: selection, handle)
            }
        }
    }

    /// Deletes a trigger's position, and returns whether the trigger existed.
    ///
    /// First stop all processes that run the trigger.
    @discardableResult
    public func deleteTrigger(named name: String, timeout: Duration? = nil) async throws -> Bool {
        try await send(.deleteTrigger(name), as: "deleteTrigger", timeout).outcome.keyCount > 0
    }
}

/// Runs a trigger for as long as one lease lasts: claims the trigger, passes changes to the handler, and stores the
/// position.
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
            // Also advance the position past changes to unwatched keys. Otherwise the position of a trigger with few
            // matching changes would be compacted out of the history.
            try await move(to: page.next)
        }
    }

    private func claim() async throws -> Tree.Position {
        while true {
            let reply = try await send(.claimTrigger(name, lease, on: pattern))
            if case .position(let position) = reply.outcome { return position }
            if reply.refusal?.reason != .triggerTaken { _ = try reply.accepted() }
            // Another process holds the trigger. Poll, because the expiry of that process's lease causes no change that
            // could be watched.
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
